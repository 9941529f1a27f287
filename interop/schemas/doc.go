// Package schemas tests the schema registry with other software: Apache Avro judges its rules, and the serializers of
// several languages exchange records through it. The tests have the build tag interop.
package schemas
