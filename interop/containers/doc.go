// Package containers tests the container image and the Helm chart without a container engine. It starts the image's
// files in Linux's namespaces, so it needs root. The tests have the tag interop.
package containers
