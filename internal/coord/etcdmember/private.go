package etcdmember

import (
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"unsafe"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage"
)

// internals has the fields of a server that etcd does not export, and for which it has no setting. No other file
// uses reflect or unsafe on etcd. docs/internals/dependencies.md says what to check at an upgrade.
type internals struct {
	storage *storage.Storage // see provisioned
	lessor  *lease.Lessor    // see checkedLessor
	// See replaceTransports.
	peers                        *rafthttp.Transport
	streams, pipelines, forwards *http.Transport
}

// internalsOf finds the fields by their names.
func internalsOf(s *etcdserver.EtcdServer) (internals, error) {
	var in internals
	err := errors.Join(
		addressOf(&in.storage, s, "r.storage"),
		addressOf(&in.lessor, s, "lessor"),
		valueOf(&in.peers, s, "r.transport"),
		valueOf(&in.streams, s, "r.transport.streamRt"),
		valueOf(&in.pipelines, s, "r.transport.pipelineRt"),
		valueOf(&in.forwards, s, "peerRt"),
	)
	return in, err
}

func addressOf[T any](to **T, s *etcdserver.EtcdServer, path string) error {
	return assign(to, fieldAt(s, path), path)
}

func valueOf[T any](to *T, s *etcdserver.EtcdServer, path string) error {
	return assign(to, reflect.Indirect(fieldAt(s, path)), path)
}

func assign[T any](to *T, v reflect.Value, path string) error {
	ok := v.IsValid()
	if ok {
		*to, ok = v.Interface().(T)
	}
	if !ok {
		return fmt.Errorf("this version of etcd has no field %s that gives a %T", path, *to)
	}
	return nil
}

// fieldAt returns a pointer to a field, or the zero Value if there is none.
func fieldAt(s *etcdserver.EtcdServer, path string) reflect.Value {
	v := reflect.ValueOf(s)
	for name := range strings.SplitSeq(path, ".") {
		for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		if v.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		v = v.FieldByName(name)
	}
	if !v.CanAddr() {
		return reflect.Value{}
	}
	return reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())) // #nosec G103: the field has this type
}
