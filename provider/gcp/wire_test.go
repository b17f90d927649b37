package gcp_test

import (
	"reflect"
	"strings"
	"testing"

	"cloud.google.com/go/compute/apiv1/computepb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/proxyfleet/fleet/provider/gcp/internal/compute"
)

// Each field of package compute has the name and the JSON type that Google's description of the API gives it.
func TestWireFormat(t *testing.T) {
	for ours, theirs := range map[reflect.Type]proto.Message{
		reflect.TypeFor[compute.InstancePage]():  &computepb.InstanceAggregatedList{},
		reflect.TypeFor[compute.DiskPage]():      &computepb.DiskAggregatedList{},
		reflect.TypeFor[compute.OperationPage](): &computepb.OperationList{},
	} {
		compareFields(t, ours, theirs.ProtoReflect().Descriptor())
	}
}

func compareFields(t *testing.T, ours reflect.Type, theirs protoreflect.MessageDescriptor) {
	t.Helper()
	kinds := map[protoreflect.Kind]reflect.Kind{
		protoreflect.StringKind: reflect.String, protoreflect.EnumKind: reflect.String, protoreflect.BoolKind: reflect.Bool,
		protoreflect.Int32Kind: reflect.Int, protoreflect.Int64Kind: reflect.Int64, protoreflect.Uint64Kind: reflect.Uint64,
		protoreflect.MessageKind: reflect.Struct,
	}
	for field := range ours.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		got, want := field.Type, theirs.Fields().ByJSONName(name)
		if want == nil || want.IsList() != (got.Kind() == reflect.Slice) || want.IsMap() != (got.Kind() == reflect.Map) {
			t.Errorf("%s has no field %q of type %v", theirs.Name(), name, got)
			continue
		}
		if want.IsList() || want.IsMap() || got.Kind() == reflect.Pointer {
			got = got.Elem()
		}
		if want.IsMap() {
			want = want.MapValue()
		}
		quoted := got.Kind() == reflect.Int64 || got.Kind() == reflect.Uint64
		if got.Kind() != kinds[want.Kind()] || quoted != strings.Contains(options, "string") {
			t.Errorf("%s.%s is a %v with the options %q, want a %v", theirs.Name(), name, got, options, want.Kind())
		} else if got.Kind() == reflect.Struct {
			compareFields(t, got, want.Message())
		}
	}
}
