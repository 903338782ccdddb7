import {
  type Address,
  type ByteHandler,
  type ByteStream,
  type ByteStreams,
  type Draw,
  ErrorCode,
  type Timer,
} from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import {
  type Api,
  ApiVersionsApi,
  decodeResponse,
  encodeRequest,
  FetchApi,
  OffsetCommitApi,
  OffsetFetchApi,
  ProduceApi,
} from '@millrace/protocol'
import type { Incarnation, Schedule } from '@millrace/sim-world'
import { FrameReader } from './frame-reader.ts'

export interface WireDeps {
  readonly schedule: Schedule
  readonly streams: ByteStreams
  readonly incarnation: Incarnation
  readonly draw: Draw
  readonly clientId: string
  /** After this time without a response the connection is closed, as in Kafka's clients. */
  readonly requestTimeoutUs: number
}

/** Callbacks for changes in a connection's state. */
export interface WireOwner {
  /** Called whenever the connection becomes able to accept requests. */
  ready(): void
  /** Called when the connection has closed, after all in-flight requests have completed with null. */
  closed(): void
}

interface Pending {
  readonly correlationId: number
  readonly api: Api
  readonly version: number
  readonly dueUs: number
  /**
   * Called with the response, or with null if none arrives. Null means that the request may or may not have been
   * executed.
   */
  readonly answer: (response: unknown) => void
}

/**
 * The last version of each API that identifies topics by name. Later versions use topic IDs, and are chosen only if the
 * caller asks for them explicitly.
 */
const NAMES_TOPICS_UNTIL: ReadonlyMap<number, number> = new Map([
  [FetchApi.key, 12],
  [ProduceApi.key, 12],
  [OffsetCommitApi.key, 9],
  [OffsetFetchApi.key, 9],
])

/**
 * A Kafka client connection. After an initial ApiVersions request, it allows any number of in-flight requests, and
 * expects their responses in order. Every protocol error is a violation, because the simulated network never drops or
 * corrupts bytes.
 */
export class WireConnection implements ByteHandler {
  readonly id: number
  readonly address: Address
  private readonly deps: WireDeps
  private readonly owner: WireOwner
  private readonly stream: ByteStream
  private readonly frames = new FrameReader((frame) => this.onFrame(frame))
  private readonly ranges = new Map<number, readonly [number, number]>()
  private readonly chosen = new Map<number, number>()
  private pending: Pending[] = []
  private nextCorrelationId = 0
  private blocked = false
  private known = false
  private over = false
  private watch: Timer | null = null

  constructor(id: number, address: Address, deps: WireDeps, owner: WireOwner) {
    this.id = id
    this.address = address
    this.deps = deps
    this.owner = owner
    this.stream = deps.streams.connect(address, this)
    this.requestVersions()
  }

  get ready(): boolean {
    return this.known && !this.blocked && !this.over
  }

  /**
   * Chooses an API version between `floor` and `ceiling` that both client and broker support. Picks the newest such
   * version half of the time.
   */
  version(api: Api, floor = 0, ceiling = NAMES_TOPICS_UNTIL.get(api.key) ?? api.versions[1]): number {
    const chosen = this.chosen.get(api.key)
    if (chosen !== undefined && chosen >= floor && chosen <= ceiling) return chosen
    const [min, max] = this.ranges.get(api.key) ?? [0, -1]
    const from = Math.max(api.versions[0], min, floor)
    const to = Math.min(ceiling, max)
    if (from > to)
      throw new Violation(
        'wire-versions',
        `the client needs ${api.name} version ${floor} to ${ceiling}, but the broker supports only ${min} to ${max}`,
      )
    const { draw } = this.deps
    const version = draw.chance(50) ? to : draw.between(from, to)
    this.chosen.set(api.key, version)
    return version
  }

  /**
   * Sends a request. `answer` is called once, in a later turn: with the response, or with null if there is none.
   * `moreUs` is added to the request timeout of the client.
   */
  // oxlint-disable-next-line max-params -- a request, its response, and how long that may take.
  request<Q, R>(api: Api<Q, R>, version: number, request: Q, answer: (response: R | null) => void, moreUs = 0): void {
    const { schedule, clientId, requestTimeoutUs } = this.deps
    const correlationId = this.nextCorrelationId++
    const dueUs = schedule.nowUs + requestTimeoutUs + moreUs
    this.pending.push({ correlationId, api, version, dueUs, answer: answer as (response: unknown) => void })
    if (this.over) schedule.post(0, this.deps.incarnation, () => this.failAll())
    else this.write(encodeRequest(api, version, correlationId, clientId, request))
    this.watchFrom(dueUs)
  }

  /** Sends a request that expects no response: a Produce request with acks=0. */
  sendOneWay<Q>(api: Api<Q>, version: number, request: Q): void {
    if (!this.over) this.write(encodeRequest(api, version, this.nextCorrelationId++, this.deps.clientId, request))
  }

  /** Stops reading for some time, like a slow client. */
  pauseReading(forUs: number): void {
    if (this.over) return
    this.stream.pause()
    this.deps.schedule.post(forUs, this.deps.incarnation, () => {
      if (!this.over) this.stream.resume()
    })
  }

  close(): void {
    if (this.over) return
    this.stream.close()
    this.finish()
  }

  opened(): void {
    // Do not report readiness yet: earlier writes may still be waiting for the socket.
  }

  data(chunk: Uint8Array): void {
    if (!this.over) this.frames.push(new Uint8Array(chunk))
  }

  drained(): void {
    this.blocked = false
    if (this.ready) this.owner.ready()
  }

  closed(): void {
    this.finish()
  }

  private write(parts: readonly Uint8Array[]): void {
    if (!this.stream.write(parts)) this.blocked = true
  }

  private requestVersions(): void {
    const version = this.deps.draw.between(ApiVersionsApi.versions[0], ApiVersionsApi.versions[1])
    const request = { clientSoftwareName: 'simulator', clientSoftwareVersion: '1' }
    this.request(ApiVersionsApi, version, request, (response) => {
      if (response === null) return
      if (response.errorCode !== ErrorCode.NONE)
        throw new Violation('wire-versions', `the response to ApiVersions ${version} has error ${response.errorCode}`)
      for (const { apiKey, minVersion, maxVersion } of response.apiKeys)
        this.ranges.set(apiKey, [minVersion, maxVersion])
      this.known = true
      if (this.ready) this.owner.ready()
    })
  }

  private onFrame(frame: Uint8Array): void {
    if (this.over) return
    const first = this.pending.shift()
    if (first === undefined) throw new Violation('wire-order', `a broker sent a response without a request`)
    const { correlationId, value } = decode(first, frame)
    if (correlationId !== first.correlationId)
      throw new Violation(
        'wire-order',
        `a broker responded to request ${correlationId} before request ${first.correlationId}`,
      )
    first.answer(value)
  }

  private finish(): void {
    if (this.over) return
    this.over = true
    this.watch?.cancel()
    this.failAll()
    this.owner.closed()
  }

  private failAll(): void {
    const pending = this.pending
    this.pending = []
    for (const { answer } of pending) answer(null)
  }

  /** Starts the connection's single timer, which fires when the oldest request times out. */
  private watchFrom(dueUs: number): void {
    if (this.watch !== null || this.over) return
    const { schedule, incarnation } = this.deps
    this.watch = schedule.post(Math.max(0, dueUs - schedule.nowUs), incarnation, () => {
      this.watch = null
      const oldest = this.pending[0]
      if (oldest === undefined) return
      if (oldest.dueUs <= schedule.nowUs) this.close()
      else this.watchFrom(oldest.dueUs)
    })
  }
}

function decode({ api, version }: Pending, frame: Uint8Array): { correlationId: number; value: unknown } {
  try {
    return decodeResponse(api, version, frame)
  } catch (error) {
    throw new Violation('wire-format', `the response to ${api.name} ${version} cannot be decoded: ${String(error)}`)
  }
}
