import type { ByteHandler, ByteStream, ByteStreams } from '@millrace/base'
import { type Api, decodeRequest, decodeResponse } from '@millrace/protocol'
import type { Incarnation } from '@millrace/sim-world'
import { FrameReader } from '../frame-reader.ts'

/** A connection of a client, as the broker sees it. */
export interface TappedConnection {
  readonly isOpen: boolean
}

/** A request that a broker has read. */
export interface TappedRequest {
  readonly api: Api
  readonly clientId: string
  readonly body: unknown
  readonly connection: TappedConnection
}

/**
 * Observes the requests of selected APIs. For each request it returns a callback, which receives the broker's response,
 * or null if none is written.
 */
export interface TapWatcher {
  readonly apis: readonly Api[]
  read(request: TappedRequest): (response: unknown) => void
}

/**
 * Observes a node's incoming connections on the broker side. Unlike a client, the tap sees responses that are later
 * lost, and the moment when the broker loses a connection.
 */
export function tapStreams(streams: ByteStreams, incarnation: Incarnation, watcher: TapWatcher): ByteStreams {
  const taps = new Set<Tap>()
  incarnation.atEnd(() => taps.forEach((tap) => tap.end()))
  const tapped = (stream: ByteStream, accept: (stream: ByteStream) => ByteHandler): ByteHandler => {
    const tap = new Tap(watcher, () => taps.delete(tap))
    taps.add(tap)
    const handler = accept({
      remote: stream.remote,
      get unsentBytes() {
        return stream.unsentBytes
      },
      write: (parts, written) => (tap.written(parts), stream.write(parts, written)),
      pause: () => stream.pause(),
      resume: () => stream.resume(),
      close: () => (tap.end(), stream.close()),
    })
    return {
      opened: () => handler.opened(),
      data: (chunk) => (tap.read(chunk), handler.data(chunk)),
      drained: () => handler.drained(),
      closed: (why) => (tap.end(), handler.closed(why)),
    }
  }
  return {
    connect: (to, handler) => streams.connect(to, handler),
    listen: (at, accept, done) => streams.listen(at, (stream) => tapped(stream, accept), done),
  }
}

class Tap implements TappedConnection {
  isOpen = true
  private readonly watcher: TapWatcher
  private readonly ended: () => void
  private readonly requests = new FrameReader((frame) => this.request(frame))
  private readonly responses = new FrameReader((frame) => this.response(frame))
  /** The callbacks that are waiting for a response, by correlation ID. */
  private readonly waiting = new Map<number, (frame: Uint8Array | null) => void>()

  constructor(watcher: TapWatcher, ended: () => void) {
    this.watcher = watcher
    this.ended = ended
  }

  read(chunk: Uint8Array): void {
    if (this.isOpen) this.requests.push(new Uint8Array(chunk))
  }

  written(parts: readonly Uint8Array[]): void {
    if (this.isOpen) this.responses.push(Buffer.concat(parts))
  }

  end(): void {
    this.isOpen = false
    for (const answered of this.waiting.values()) answered(null)
    this.waiting.clear()
    this.ended()
  }

  private request(frame: Uint8Array): void {
    const key = toDataView(frame).getInt16(0)
    const api = this.watcher.apis.find((watched) => watched.key === key)
    if (api === undefined) return
    const { header, value } = decodeRequest(frame)
    const answered = this.watcher.read({ api, clientId: header.clientId ?? '', body: value, connection: this })
    this.waiting.set(header.correlationId, (response) =>
      answered(response === null ? null : decodeResponse(api, header.apiVersion, response).value),
    )
  }

  private response(frame: Uint8Array): void {
    const id = toDataView(frame).getInt32(0)
    this.waiting.get(id)?.(frame)
    this.waiting.delete(id)
  }
}

function toDataView({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length)
}
