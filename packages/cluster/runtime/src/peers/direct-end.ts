import { assert } from '@millrace/base'
import type { PeerHandler, PeerStream } from '@millrace/base'
import { HIGH_WATER_BYTES } from './frame-queue.ts'
import { MAX_FRAME_BYTES } from './peer-service.ts'

export type CloseReason = 'local' | 'remote' | 'broken' | 'refused'

/** How a stream was closed, from the point of view of one end. */
export interface Ending {
  readonly why: CloseReason
  readonly detail: string
}

/** The connection methods that a stream end calls. */
export interface EndTurns {
  /** Delivers the frames queued at `end` to the opposite end. */
  move(end: DirectEnd): void
  later(task: () => void): void
}

/** One end of a stream between two nodes of one process. */
export class DirectEnd implements PeerStream {
  handler: PeerHandler | null = null
  queuedBytes = 0
  /** The close reason, set when this end closes. The opposite end receives it after the queued frames. */
  closeNotice: Ending | null = null
  /**
   * Whether this end is closed: it accepts no more frames, and the handler's `closed` callback is scheduled or has run.
   */
  closed = false
  private readonly turns: EndTurns
  private queued: Uint8Array[] = []
  private scheduled = false
  private full = false
  private greeted = false
  private dead = false

  constructor(turns: EndTurns) {
    this.turns = turns
  }

  send(frame: Uint8Array): boolean {
    return this.sendParts([frame])
  }

  sendParts(parts: readonly Uint8Array[]): boolean {
    const frame = Buffer.concat(parts)
    assert(frame.length <= MAX_FRAME_BYTES, `a frame of ${frame.length} bytes is larger than ${MAX_FRAME_BYTES}`)
    if (this.closed) return false
    this.queued.push(frame)
    this.queuedBytes += frame.length
    if (this.queuedBytes >= HIGH_WATER_BYTES) this.full = true
    this.schedule()
    return !this.full
  }

  close(reason: string): void {
    if (this.closed) return
    if (!this.greeted) this.take()
    this.closeNotice = { why: 'remote', detail: reason }
    this.end({ why: 'local', detail: reason })
    this.schedule()
  }

  schedule(): void {
    if (this.scheduled) return
    this.scheduled = true
    this.turns.later(() => {
      this.scheduled = false
      if (!this.dead) this.turns.move(this)
    })
  }

  /** Sends the accepting end's hello, ahead of any frames that were queued during `accept`. */
  sendHello(hello: Uint8Array): void {
    this.greeted = true
    if (this.closed) return
    this.queued.unshift(new Uint8Array(hello))
    this.queuedBytes += hello.length
    this.schedule()
  }

  /** Passes a frame to the handler. The first frame that the opening end receives is the peer's hello. */
  receive(frame: Uint8Array): void {
    if (this.closed) return
    if (this.greeted) return this.handler?.frame(frame)
    this.greeted = true
    this.handler?.opened(frame)
  }

  /** Removes and returns the queued frames. */
  take(): Uint8Array[] {
    const frames = this.queued
    this.queued = []
    this.queuedBytes = 0
    return frames
  }

  /** Lets the sender continue after `send` returned false. */
  drain(): void {
    if (!this.full || this.closed || this.queuedBytes > 0) return
    this.full = false
    this.handler?.drained()
  }

  /** Closes this end, and calls the handler's `closed` callback once, in a later turn. */
  end({ why, detail }: Ending): void {
    if (this.closed) return
    this.closed = true
    this.turns.later(() => {
      if (!this.dead) this.handler?.closed(why, detail)
    })
  }

  /** Called when the node of this end died: its handler is not called any more, not even for scheduled events. */
  kill(): void {
    this.dead = true
    this.closed = true
    this.closeNotice = null
    this.take()
  }
}
