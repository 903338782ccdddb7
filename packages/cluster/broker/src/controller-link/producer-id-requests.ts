import { afterTicks, ErrorCode, type Timer, type Timers } from '@millrace/base'
import type { BrokerFrame, ControllerFrame } from '@millrace/rpc'

type Reply = Extract<ControllerFrame, { kind: 'producerIds' }>
type Done = (error: ErrorCode, first: number, count: number) => void

export interface ProducerIdRequestsDeps {
  readonly timers: Timers
  brokerEpoch(): number
  /** Sends a frame to the controller. Returns false if there is no active session. */
  sendFrame(frame: BrokerFrame): boolean
}

const TIMEOUT_US = 5_000_000

/**
 * Requests blocks of producer IDs from the controller. A lost response wastes a block, which is harmless because IDs
 * are plentiful.
 */
export class ProducerIdRequests {
  private readonly deps: ProducerIdRequestsDeps
  private readonly pending = new Map<number, { readonly done: Done; readonly timer: Timer }>()
  private nextId = 1

  constructor(deps: ProducerIdRequestsDeps) {
    this.deps = deps
  }

  allocate(done: Done): void {
    const { deps } = this
    const requestId = this.nextId++
    const brokerEpoch = deps.brokerEpoch()
    if (!deps.sendFrame({ kind: 'allocateProducerIds', requestId, brokerEpoch }))
      return void deps.timers.after(0, () => done(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, -1, 0))
    const timer = afterTicks(deps.timers, { delayUs: TIMEOUT_US }, () => this.fail(requestId))
    this.pending.set(requestId, { done, timer })
  }

  reply({ requestId, error, first, count }: Reply): void {
    const pending = this.take(requestId)
    if (error === ErrorCode.NONE) pending?.done(ErrorCode.NONE, first, count)
    else pending?.done(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, -1, 0)
  }

  sessionLost(): void {
    const all = [...this.pending.keys()]
    for (const requestId of all) this.fail(requestId)
  }

  private fail(requestId: number): void {
    this.take(requestId)?.done(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, -1, 0)
  }

  private take(requestId: number): { readonly done: Done } | null {
    const pending = this.pending.get(requestId)
    if (pending === undefined) return null
    this.pending.delete(requestId)
    pending.timer.cancel()
    return pending
  }
}
