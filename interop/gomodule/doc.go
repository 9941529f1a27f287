// Package gomodule tests package klammtest from another module, by the steps of the manual.
package gomodule
