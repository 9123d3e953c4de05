// Generate creates the contract package from the .proto files, with the standard protoc plugins. It compiles the files
// without protoc, because Go modules provide the imported files only as descriptors.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/pluginpb"

	_ "google.golang.org/genproto/googleapis/rpc/status" // imported by broker.proto
)

const (
	module  = "raftbroker.org/raftbroker"
	sources = "../../proto/src/main/proto"
	// A Go program cannot contain two .proto files of the same name, so the file names get a directory prefix.
	prefix = "raftbroker/"
)

var names = []string{prefix + "broker.proto", prefix + "admin.proto"}

// go generate runs this in the directory of the file with the go:generate line.
func main() {
	log.SetFlags(0)
	log.SetPrefix("generate: ")
	files, err := compile()
	if err != nil {
		log.Fatal(err)
	}
	for _, plugin := range []string{"protoc-gen-go", "protoc-gen-go-grpc"} {
		if err := generate(plugin, files); err != nil {
			log.Fatalf("%s: %v", plugin, err)
		}
	}
}

// compile returns the descriptors of the imported files, followed by the API's own .proto files.
func compile() ([]*descriptorpb.FileDescriptorProto, error) {
	imported := protocompile.ResolverFunc(func(path string) (protocompile.SearchResult, error) {
		file, err := protoregistry.GlobalFiles.FindFileByPath(path)
		return protocompile.SearchResult{Desc: file}, err
	})
	open := func(name string) (io.ReadCloser, error) {
		return os.Open(filepath.Join(sources, strings.TrimPrefix(name, prefix)))
	}
	compiler := protocompile.Compiler{
		Resolver:       protocompile.CompositeResolver{&protocompile.SourceResolver{Accessor: open}, imported},
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	files, err := compiler.Compile(context.Background(), names...)
	if err != nil {
		return nil, err
	}
	var all []*descriptorpb.FileDescriptorProto
	for _, file := range files {
		all = withImports(all, file)
	}
	return all, nil
}

func withImports(files []*descriptorpb.FileDescriptorProto, file protoreflect.FileDescriptor) []*descriptorpb.FileDescriptorProto {
	for _, there := range files {
		if there.GetName() == file.Path() {
			return files
		}
	}
	for i := range file.Imports().Len() {
		files = withImports(files, file.Imports().Get(i).FileDescriptor)
	}
	return append(files, protodesc.ToFileDescriptorProto(file))
}

func generate(plugin string, files []*descriptorpb.FileDescriptorProto) error {
	parameter := "module=" + module
	for _, name := range names {
		parameter += fmt.Sprintf(",M%s=%s/contract;contract", name, module)
	}
	request, err := proto.Marshal(&pluginpb.CodeGeneratorRequest{
		FileToGenerate: names,
		Parameter:      &parameter,
		ProtoFile:      files,
	})
	if err != nil {
		return err
	}
	command := exec.Command("go", "tool", plugin)
	command.Stdin = bytes.NewReader(request)
	command.Stderr = os.Stderr
	answer, err := command.Output()
	if err != nil {
		return err
	}
	var response pluginpb.CodeGeneratorResponse
	if err := proto.Unmarshal(answer, &response); err != nil {
		return err
	}
	if response.Error != nil {
		return fmt.Errorf("%s", response.GetError())
	}
	for _, file := range response.GetFile() {
		path := file.GetName()
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(file.GetContent()), 0o666); err != nil {
			return err
		}
	}
	return nil
}
