import {
  type ByteHandler,
  type ByteStream,
  type ByteStreams,
  CLIENT_SOFTWARE,
  ErrorCode,
  type Timer,
  type World,
} from '@millrace/base'
import { DecodeError } from '@millrace/codec'
import { ApiVersionsApi, type ApiVersionsRequest, decodeRequest, encodeResponse } from '@millrace/protocol'

/**
 * How long a client connection may wait for the broker to start before it is closed. This is shorter than client
 * timeouts, because some clients never recover if a broker accepts a connection and does not respond.
 */
const MAX_WAIT_US = 1_000_000
/** How long a refused connection stays open, so that its first request can be read and answered. */
const REFUSAL_US = 100_000
/** The first version of Millrace's client that tries another broker after an error in ApiVersions. */
const UNDERSTANDS_REFUSAL = '0.5'

type Acceptor = Pick<ByteStreams, 'listen'>

/**
 * Streams that accept client connections immediately, but do not read from them until `open` is called. This lets a
 * node bind its ports early in startup, and so find out quickly if a port is already in use.
 */
export interface GatedStreams {
  readonly streams: ByteStreams
  /** Wraps another acceptor, so that its connections also wait for `open`. */
  gated(streams: Acceptor): Acceptor
  open(): void
}

/**
 * Holds back client requests until the broker has joined its cluster and can handle them correctly. If that takes long,
 * for example during log recovery, connections are closed so that clients try another broker. Millrace's own
 * client is first told why, because a silent close looks like a mismatch of TLS or SASL.
 */
export function gateStreams(
  { streams: inner, timers }: Pick<World, 'streams' | 'timers'>,
  lacksController: () => boolean,
): GatedStreams {
  let waiting: Map<ByteStream, Timer> | null = new Map()
  const forget = (stream: ByteStream): void => {
    waiting?.get(stream)?.cancel()
    waiting?.delete(stream)
  }
  const gated = (streams: Acceptor): Acceptor => ({
    listen: (at, accept, done) => streams.listen(at, (stream) => hold(stream, accept(stream)), done),
  })
  const hold = (stream: ByteStream, handler: ByteHandler): ByteHandler => {
    if (waiting === null) return handler
    stream.pause()
    let closing: Timer | null = null
    const refuse = (): void => {
      forget(stream)
      closing = timers.after(REFUSAL_US, () => stream.close())
      stream.resume()
    }
    const answer = (chunk: Uint8Array): void => {
      stream.pause()
      const response = refusalOf(chunk, lacksController() ? ErrorCode.NOT_CONTROLLER : ErrorCode.BROKER_NOT_AVAILABLE)
      if (response === null) stream.close()
      else stream.write(response, () => stream.close())
    }
    waiting.set(stream, timers.after(MAX_WAIT_US, refuse))
    return {
      opened: () => handler.opened(),
      data: (chunk) => (closing === null ? handler.data(chunk) : answer(chunk)),
      readTarget: () => (closing === null ? (handler.readTarget?.() ?? null) : null),
      drained: () => handler.drained(),
      closed: (why) => {
        forget(stream)
        closing?.cancel()
        handler.closed(why)
      },
    }
  }
  return {
    streams: { connect: (to, handler) => inner.connect(to, handler), ...gated(inner) },
    gated,
    open() {
      const held = waiting ?? new Map<ByteStream, Timer>()
      waiting = null
      for (const [stream, timer] of held) {
        timer.cancel()
        stream.resume()
      }
    },
  }
}

/** Returns the response to an ApiVersions request of Millrace's client, or null if the bytes are anything else. */
function refusalOf(chunk: Uint8Array, errorCode: ErrorCode): readonly Uint8Array[] | null {
  try {
    const { header, value } = decodeRequest(chunk.subarray(4))
    if (header.api.key !== ApiVersionsApi.key || value === null) return null
    const { clientSoftwareName: name, clientSoftwareVersion: version } = value as ApiVersionsRequest
    if (name !== CLIENT_SOFTWARE || version.localeCompare(UNDERSTANDS_REFUSAL, 'en', { numeric: true }) < 0) return null
    return encodeResponse(ApiVersionsApi, header.apiVersion, header.correlationId, {
      errorCode,
      apiKeys: [],
      throttleTimeMs: 0,
      supportedFeatures: [],
      finalizedFeaturesEpoch: -1,
      finalizedFeatures: [],
      zkMigrationReady: false,
    })
  } catch (error) {
    if (error instanceof DecodeError) return null
    throw error
  }
}
