import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { loadPackageDefinition } from '@grpc/grpc-js'
import type { ChannelOptions, MethodDefinition, ServiceClientConstructor, ServiceDefinition } from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'
import { asBuffer, assert } from '@millrace/base'
import type { Lane } from '@millrace/base'

/** The max frame size, in both directions. */
export const MAX_FRAME_BYTES = 16 * 1024 * 1024
/** The maximum number of streams on one connection. */
export const MAX_STREAMS = 128
/** The response header in which a node states that number, because grpc-js does not expose the HTTP/2 settings. */
export const STREAM_LIMIT_HEADER = 'millrace-stream-limit'
/**
 * The HTTP/2 flow control window for data sent from the accepting node to the opening node. The other direction keeps
 * the default of 64 KB, so the receiver of bulk data must open the stream. Followers connect to their leader, and a
 * learner connects to the node that has the snapshot.
 *
 * When the kernel's socket buffers are full, a write blocks, and Node's HTTP/2 stops reading from that connection. The
 * windows must therefore stay small:
 *
 * - If both sides were blocked at once, they would deadlock. So one window must always fit into the socket buffers.
 * - A blocked leader reads no acks. Under full load, an ack takes 0.5 ms with a 512 KB window, and 10 ms with 8 MB.
 *
 * At 512 KB, the window does not limit throughput for round trips of up to 1 ms.
 */
export const OPENER_WINDOW_BYTES = 512 * 1024

/** The gRPC options shared by both ends of a stream between nodes. */
const COMMON_OPTIONS: ChannelOptions = {
  'grpc.max_send_message_length': MAX_FRAME_BYTES,
  'grpc.max_receive_message_length': MAX_FRAME_BYTES,
  // A host that disappeared is detected after the sum of these two times.
  'grpc.keepalive_time_ms': 5000,
  'grpc.keepalive_timeout_ms': 3000,
  'grpc.enable_channelz': 0,
}

/**
 * The gRPC options of the node that opens a stream: one connection attempt, no retries, no proxy and no retry buffer.
 */
export const CHANNEL_OPTIONS: ChannelOptions = {
  ...COMMON_OPTIONS,
  'grpc-node.flow_control_window': OPENER_WINDOW_BYTES,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.initial_reconnect_backoff_ms': 50,
  'grpc.max_reconnect_backoff_ms': 1000,
  'grpc.enable_retries': 0,
  // Disable gRPC's retry buffer. A frame is reported as written as soon as it enters that buffer, which would defeat
  // backpressure.
  'grpc.per_rpc_retry_buffer_size': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_http_proxy': 0,
}

export const SERVER_OPTIONS: ChannelOptions & { readonly 'grpc.max_connection_idle_ms': number } = {
  ...COMMON_OPTIONS,
  'grpc.max_concurrent_streams': MAX_STREAMS,
  'grpc.max_connection_idle_ms': 10_000,
}

const METHODS: Readonly<Record<Lane, string>> = { control: 'Control', replication: 'Replication', bulk: 'Bulk' }

export type FrameMethod = MethodDefinition<Uint8Array, Uint8Array>

/** The methods of the service in proto/millrace/peer.proto, by lane, with frames as plain bytes. */
export function peerService(): Record<Lane, FrameMethod> & ServiceDefinition {
  const loaded = loadPackageDefinition(loadSync(peerProtoPath()))
  const { service } = (loaded['millrace'] as Record<string, ServiceClientConstructor>)[
    'Peer'
  ] as ServiceClientConstructor
  const method = (lane: Lane): FrameMethod => ({
    ...(service[METHODS[lane]] as FrameMethod),
    requestSerialize: asBuffer,
    requestDeserialize: detached,
    responseSerialize: asBuffer,
    responseDeserialize: detached,
  })
  return { control: method('control'), replication: method('replication'), bulk: method('bulk') }
}

/** The path of peer.proto: inside the built package, or in the repository. */
function peerProtoPath(): string {
  const candidates = ['../../proto/millrace/peer.proto', '../../../../../proto/millrace/peer.proto']
  const paths = candidates.map((candidate) => fileURLToPath(new URL(candidate, import.meta.url)))
  const path = paths.find(existsSync)
  assert(path !== undefined, `peer.proto was not found at ${paths.join(' or ')}`)
  return path
}

/** Copies a frame out of a much larger buffer, which a receiver that keeps the frame would otherwise retain. */
function detached(bytes: Buffer): Uint8Array {
  if (bytes.buffer.byteLength <= 2 * bytes.length) return bytes
  const copy = Buffer.allocUnsafeSlow(bytes.length)
  copy.set(bytes)
  return copy
}
