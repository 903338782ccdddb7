// Finds the HTTP/2 stream behind a gRPC call, so that messages can bypass the streams, filters and promises of grpc-js.
// Connections, TLS, keepalive, headers and the call status are still handled by grpc-js.
//
// grpc-js does not expose its HTTP/2 streams, so we get them from Node's diagnostics channels. If that fails, or if
// grpc-js uses a stream in an unexpected way, all messages go through grpc-js as usual.
//
// The bypass saves up to 15% of the CPU time per GB. Replication between current nodes uses a
// `DedicatedConnection` instead.
import { subscribe } from 'node:diagnostics_channel'
import type { Http2Session, Http2Stream, IncomingHttpHeaders } from 'node:http2'
import { Metadata } from '@grpc/grpc-js'
import { readHttp2Into } from '../streams/socket-reads.ts'
import { MessageReader, type MessageReceiver } from './grpc-messages.ts'

/** A request header that lets the opening node match an HTTP/2 stream to its gRPC call. The peer ignores it. */
const CALL_HEADER = 'millrace-call'

interface Created {
  readonly stream: Http2Stream
  readonly headers: IncomingHttpHeaders
}

/** The calls that are waiting for their HTTP/2 streams, keyed by their `CALL_HEADER` value. */
const expected = new Map<unknown, (stream: Http2Stream) => void>()
/** The stream whose `stream` event is being handled. */
let arriving: Http2Stream | null = null
const watched = new WeakSet<Http2Session>()
let isSubscribed = false

/** Starts watching for new HTTP/2 streams. Call it before the first connection. */
export function watchHttp2Streams(): void {
  if (isSubscribed) return
  isSubscribed = true
  subscribe('http2.client.stream.created', (created) => requested(created as Created))
  subscribe('http2.server.stream.created', (created) => watchSession((created as Created).stream.session))
}

/** The stream of a call that is about to be made. */
export interface ExpectedStream {
  /** The metadata with which the call must be made. */
  readonly metadata: Metadata
  /** Call this when the call completes. */
  forget(): void
}

/**
 * Waits for the HTTP/2 stream of an outgoing call. `found` is called when the peer responds, before the first message.
 */
export function expectStream(found: (stream: Http2Stream) => void): ExpectedStream {
  // The ID is random, because a counter could collide if the process has loaded several copies of this module.
  const id = crypto.randomUUID()
  const metadata = new Metadata()
  metadata.set(CALL_HEADER, id)
  expected.set(id, found)
  return { metadata, forget: () => void expected.delete(id) }
}

/** Returns the HTTP/2 stream of the incoming call whose handler grpc-js is running right now. */
export function arrivingStream(): Http2Stream | null {
  return arriving
}

/**
 * Reads the stream's messages directly from now on, bypassing grpc-js. The switch is possible only while grpc-js is
 * still waiting for its first `data` event. Returns false, without changing anything, if the switch is not possible.
 */
export function takeMessages(stream: Http2Stream, receiver: MessageReceiver): boolean {
  if (stream.readableDidRead || stream.listenerCount('data') !== 1 || stream.listenerCount('readable') > 0) return false
  stream.removeAllListeners('data')
  readHttp2Into(stream, new MessageReader(receiver))
  stream.resume()
  return true
}

function requested({ stream, headers }: Created): void {
  const found = expected.get(headers?.[CALL_HEADER])
  if (found === undefined) return
  stream.once('response', (response: IncomingHttpHeaders) => {
    if (Number(response[':status']) === 200 && isUncompressed(response)) found(stream)
  })
}

function watchSession(session: Http2Session | undefined): void {
  if (session === undefined || watched.has(session)) return
  watched.add(session)
  session.prependListener('stream', (stream: Http2Stream, headers: IncomingHttpHeaders) => {
    arriving = isUncompressed(headers) ? stream : null
  })
  session.on('stream', () => (arriving = null))
}

/**
 * Whether the stream's messages are uncompressed, as they always are between nodes. Compressed messages from other gRPC
 * clients are left to grpc-js.
 */
function isUncompressed(headers: IncomingHttpHeaders): boolean {
  return (headers['grpc-encoding'] ?? 'identity') === 'identity'
}
