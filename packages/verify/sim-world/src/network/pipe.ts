import type { Life, Schedule } from '../interfaces.ts'
import type { Link } from '../faults/network.ts'
import { endParcel, NOTHING, split } from './parcel.ts'
import type { StreamEnd, Parcel } from './parcel.ts'
import type { Slab } from './slab.ts'

/** How many unacknowledged bytes may be in flight: the send buffer and the receive buffer of two kernels. */
const WINDOW_BYTES = 256 * 1024
/** The largest chunk that a socket delivers. */
const CHUNK_BYTES = 64 * 1024
/** One in this many chunks is split, or merged with the next. */
const ONE_IN_IS_CUT = 8
const ONE_IN_IS_JOINED = 2
/** The rest of a split chunk arrives within this time. */
const CUT_US = 300
/** One in this many writes is copied only after the call has returned, within `WAIT_US`. */
const ONE_IN_WAITS = 8
const WAIT_US = 100

/** One end of a pipe. */
export interface PipeEnd {
  readonly life: Life
  /** Whether data may be delivered now. */
  readonly ready: boolean
  take(bytes: Uint8Array): void
  told(farewell: StreamEnd): void
  /** Called when queued data was sent. */
  sent(): void
}

/** What a pipe needs. */
export interface PipeParts {
  readonly schedule: Schedule
  readonly link: Link
  /** The opposite direction, for acknowledgements. */
  readonly back: Link
  readonly lane: string
  /** Provides the receiver's buffers. */
  readonly slab: Slab
  /** A byte stream: chunks may be split and joined. Otherwise each message arrives as it was sent. */
  readonly chunked: boolean
  /** Called when a message is lost and not retransmitted. */
  readonly lost: () => void
  /** Called when data is sent and the receiving socket does not exist any more. */
  readonly unheard: () => void
}

/** One direction of a stream. It delivers in order, with delays and flow control, and nothing while the link is partitioned. */
export class Pipe {
  /** Bytes that wait in the sending process until the window has room. */
  queuedBytes = 0
  from: PipeEnd | null = null
  /** Null until the connection was accepted. */
  to: PipeEnd | null = null
  private readonly parts: PipeParts
  private queue: Parcel[] = []
  /** Data that was sent and not delivered yet. There is an event at the arrival time of each parcel, unless the receiver was not ready then. */
  private way: Parcel[] = []
  private unackedBytes = 0
  /** Received bytes whose acknowledgement waits for a partition to heal. */
  private owedBytes = 0
  private lastUs = 0
  private open = false
  /** The receiving socket is closed. */
  private deaf = false
  private pumping = false

  constructor(parts: PipeParts) {
    this.parts = parts
  }

  /** Whether sent data has not been acknowledged. */
  get isWaiting(): boolean {
    return this.unackedBytes > 0
  }

  /** The connection was accepted: queued data is sent. */
  connect(): void {
    this.open = true
    this.flush()
  }

  /** Sends the parts. They must not change until `written` was called. */
  send(parts: readonly Uint8Array[], written?: () => void): void {
    const length = parts.reduce((sum, part) => sum + part.length, 0)
    this.queue.push({ parts, bytes: NOTHING, length, written, farewell: null, atUs: 0 })
    this.queuedBytes += length
    if (this.from !== null && this.parts.link.random.below(ONE_IN_WAITS) === 0)
      this.pumpIn(1 + this.parts.link.random.below(WAIT_US))
    if (!this.pumping) this.flush()
  }

  /** Ends the stream after everything that is queued. */
  sendEnd(farewell: StreamEnd): void {
    this.queue.push(endParcel(farewell))
    if (!this.pumping) this.flush()
  }

  /** The sending process has closed its socket: queued data is lost; what the kernel has is sent, then the end of the stream. */
  hangUp(farewell: StreamEnd): void {
    this.silence()
    this.putOnWay(endParcel(farewell), this.parts.link.delayUs())
  }

  /** Does the same if data is still queued. */
  giveUp(farewell: StreamEnd): void {
    if (this.queue.length > 0) this.hangUp(farewell)
  }

  /** Stops sending. Data in flight still arrives. */
  silence(): void {
    for (const parcel of this.queue.splice(0)) this.wrote(parcel)
    this.queuedBytes = 0
    this.open = false
  }

  /** The connection broke. The first part of the data in flight may still arrive. */
  snap(farewell: StreamEnd, survivesPercent: number): void {
    const { random } = this.parts.link
    const kept = this.way.findIndex(() => random.below(100) >= survivesPercent)
    if (kept >= 0) this.way.length = kept
    this.hangUp(farewell)
  }

  /** The receiving socket was closed: data in flight is dropped. */
  discard(): void {
    this.deaf = true
    this.way = []
  }

  /** The receiver is ready again, or the partition has healed. Everything that was due arrives now. */
  release(delayUs: number): void {
    const atUs = this.parts.schedule.nowUs + delayUs
    for (const parcel of this.way) {
      if (parcel.atUs > atUs) break
      parcel.atUs = atUs
      this.post(delayUs)
    }
    this.lastUs = Math.max(this.lastUs, atUs)
  }

  /** Sends the acknowledgements that waited for a partition to heal. */
  acknowledge(): void {
    const owed = this.owedBytes
    this.owedBytes = 0
    this.ack(owed)
  }

  private flush(): void {
    while (this.open && this.queue.length > 0 && this.unackedBytes < WINDOW_BYTES) this.depart(this.next())
  }

  /** A kernel takes a large write in pieces, so the receiver may get only the first of them. */
  private next(): Parcel {
    const first = this.queue.shift() as Parcel
    if (!this.parts.chunked || first.length <= CHUNK_BYTES) return first
    const [head, rest] = split(first.parts, CHUNK_BYTES)
    this.queue.unshift({ ...first, parts: rest, length: first.length - CHUNK_BYTES })
    return { ...first, parts: head, length: CHUNK_BYTES, written: undefined }
  }

  private depart(parcel: Parcel): void {
    const { length } = parcel
    this.queuedBytes -= length
    this.unackedBytes += length
    parcel.bytes = this.parts.slab.copy(parcel.parts, length)
    parcel.parts = []
    this.parts.schedule.note('sent', parcel.bytes)
    this.wrote(parcel)
    const delayUs = this.parts.link.fateUs(length)
    if (delayUs === null) this.parts.lost()
    else this.putOnWay(parcel, delayUs)
  }

  private wrote({ written }: Parcel): void {
    if (written !== undefined && this.from !== null)
      this.parts.schedule.post(1, this.from.life, written, this.parts.lane)
  }

  private putOnWay(parcel: Parcel, delayUs: number): void {
    if (this.deaf) return this.parts.unheard()
    const { nowUs } = this.parts.schedule
    parcel.atUs = Math.max(this.lastUs, nowUs + delayUs)
    this.lastUs = parcel.atUs
    this.way.push(parcel)
    this.post(parcel.atUs - nowUs)
  }

  private post(delayUs: number): void {
    if (this.to !== null) this.parts.schedule.post(delayUs, this.to.life, this.arrive, this.parts.lane)
  }

  private readonly arrive = (): void => {
    const [parcel] = this.way
    const { to } = this
    if (parcel === undefined || to === null || parcel.atUs > this.parts.schedule.nowUs) return
    if (this.parts.link.holds || !to.ready) return
    if (parcel.farewell !== null) {
      this.way.shift()
      return to.told(parcel.farewell)
    }
    const bytes = this.parts.chunked ? this.takeChunk(parcel) : this.takeWhole(parcel)
    this.ack(bytes.length)
    to.take(bytes)
  }

  private takeWhole(parcel: Parcel): Uint8Array {
    this.way.shift()
    return parcel.bytes
  }

  /** A chunk as a socket would deliver it: a part of a parcel, or several parcels together. */
  private takeChunk(parcel: Parcel): Uint8Array {
    const { random } = this.parts.link
    this.join(parcel)
    const { bytes } = parcel
    const cut = bytes.length > 1 && random.below(ONE_IN_IS_CUT) === 0 ? this.cutAt(bytes.length) : bytes.length
    const size = Math.min(cut, CHUNK_BYTES)
    if (size === bytes.length) return this.takeWhole(parcel)
    parcel.bytes = bytes.subarray(size)
    this.post(random.below(CUT_US))
    return bytes.subarray(0, size)
  }

  /** Splits often within the first bytes, because protocols have their length fields there. */
  private cutAt(length: number): number {
    const { random } = this.parts.link
    return 1 + random.below(random.below(2) === 0 ? Math.min(8, length - 1) : length - 1)
  }

  /** Merges a parcel with those behind it that have arrived, too. */
  private join(parcel: Parcel): void {
    const { schedule, link, slab } = this.parts
    while (parcel.bytes.length > 0) {
      const next = this.way[1]
      if (next === undefined || next.farewell !== null || next.atUs > schedule.nowUs) return
      if (parcel.bytes.length + next.bytes.length > CHUNK_BYTES || link.random.below(ONE_IN_IS_JOINED) !== 0) return
      this.way.splice(1, 1)
      parcel.bytes = slab.copy([parcel.bytes, next.bytes], parcel.bytes.length + next.bytes.length)
    }
  }

  private ack(bytes: number): void {
    const { back } = this.parts
    if (back.holds) {
      this.owedBytes += bytes
      return
    }
    this.unackedBytes -= bytes
    if (this.queue.length > 0 && this.unackedBytes < WINDOW_BYTES) this.pumpIn(back.delayUs())
  }

  private pumpIn(delayUs: number): void {
    if (this.pumping || this.from === null) return
    this.pumping = true
    this.parts.schedule.post(delayUs, this.from.life, this.pump)
  }

  private readonly pump = (): void => {
    this.pumping = false
    this.flush()
    this.from?.sent()
  }
}
