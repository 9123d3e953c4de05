# Needs protoc, grpc_cpp_plugin, and the development files of gRPC and protobuf.
API := ../api
PROTOS := raftbroker/broker google/rpc/status google/rpc/error_details
STUBS := $(PROTOS:%=$(API)/%.pb.o) $(API)/raftbroker/broker.grpc.pb.o
CXXFLAGS += -std=c++23 -I$(API) $(shell pkg-config --cflags grpc++ protobuf)
LDLIBS += $(shell pkg-config --libs grpc++ protobuf)

all: publisher worker

publisher worker: %: %.cc connection.h $(STUBS)
	$(CXX) $(CXXFLAGS) -Wall -DAPI='"$(abspath $(API))"' $< $(STUBS) $(LDLIBS) -o $@

$(STUBS:.o=.cc) &: $(PROTOS:%=$(API)/%.proto)
	protoc -I$(API) --cpp_out=$(API) --grpc_out=$(API) --plugin=protoc-gen-grpc="$$(command -v grpc_cpp_plugin)" $^
