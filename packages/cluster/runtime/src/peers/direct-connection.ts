import type { AcceptPeer, Lane, PeerHandler, PeerStream } from '@millrace/base'
import type { DeferredTurns } from '../turns.ts'
import { DirectEnd } from './direct-end.ts'
import type { Ending, EndTurns } from './direct-end.ts'

/** What a connection needs from its network. */
export interface DirectLink {
  readonly turns: DeferredTurns
  readonly opener: string
  /** The node that listens at the address now. */
  acceptor(): { readonly node: string; readonly accept: AcceptPeer } | undefined
  /** Returns how the link to `other` is interrupted, or undefined if it works. */
  cut(other: string): 'broken' | 'silent' | undefined
  /** Whether the node `receiver` is paused. Nothing is delivered to a paused node. */
  paused(receiver: string): boolean
  /** Called when both ends are closed. */
  over(): void
}

const NOT_LISTENING = 'connection refused: no node listens at this address'

/** A stream between two nodes of one process. */
export class DirectConnection implements EndTurns {
  private readonly link: DirectLink
  private readonly near: DirectEnd
  private readonly far: DirectEnd
  private acceptor: string | null = null
  private lane: Lane = 'control'

  constructor(link: DirectLink) {
    this.link = link
    this.near = new DirectEnd(this)
    this.far = new DirectEnd(this)
  }

  /** Opens the stream. The handler is called in a later turn. */
  open(lane: Lane, hello: Uint8Array, handler: PeerHandler): PeerStream {
    this.lane = lane
    this.near.handler = handler
    this.near.send(hello)
    return this.near
  }

  joins(one: string, other: string): boolean {
    const { opener } = this.link
    return (opener === one && this.acceptor === other) || (opener === other && this.acceptor === one)
  }

  /** Delivers the frames that were buffered during a link interruption or a node's pause. */
  wake(): void {
    this.near.schedule()
    this.far.schedule()
  }

  /** Breaks the connection for both ends; frames that were not delivered yet are lost. */
  break(detail: string): void {
    this.endBoth({ why: 'broken', detail })
  }

  /**
   * Called when a node has died. The dead node's handler receives no more events, and the node at the other end sees a
   * broken stream.
   */
  killed(node: string): void {
    if (this.link.opener === node) this.near.kill()
    if (this.acceptor === node) this.far.kill()
    if (this.link.opener === node || this.acceptor === node) this.break('the connection to the peer broke')
  }

  later(task: () => void): void {
    this.link.turns.later(task)
  }

  move(from: DirectEnd): void {
    if (this.acceptor === null && !this.dial()) return
    const acceptor = this.acceptor ?? ''
    const isForAcceptor = from === this.near
    if (this.link.cut(acceptor) === 'silent' || this.link.paused(isForAcceptor ? acceptor : this.link.opener)) return
    const to = isForAcceptor ? this.far : this.near
    for (const frame of from.take()) {
      // If the hello was rejected, drop the frames that follow it.
      if (to.closed) break
      if (to === this.far && to.handler === null) this.handleHello(frame)
      else to.receive(frame)
    }
    from.drain()
    if (from.closeNotice === null) return
    to.end(from.closeNotice)
    from.closeNotice = null
    this.link.over()
  }

  private dial(): boolean {
    const found = this.link.acceptor()
    if (found !== undefined && this.link.cut(found.node) !== 'broken') {
      this.acceptor = found.node
      return true
    }
    this.break(found === undefined ? NOT_LISTENING : 'the link is interrupted')
    return false
  }

  private handleHello(hello: Uint8Array): void {
    const listening = this.link.acceptor()
    if (listening === undefined) return this.break(NOT_LISTENING)
    const result = listening.accept(hello, this.lane, this.far)
    if ('refused' in result) return this.endBoth({ why: 'refused', detail: result.refused })
    this.far.handler = result.handler
    this.far.sendHello(result.hello)
  }

  private endBoth(ending: Ending): void {
    for (const end of [this.near, this.far]) {
      end.take()
      end.closeNotice = null
      end.end(ending)
    }
    this.link.over()
  }
}
