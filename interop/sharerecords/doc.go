// Package sharerecords compares the records of share groups in __consumer_offsets with those of Kafka 4.4's classes.
package sharerecords
