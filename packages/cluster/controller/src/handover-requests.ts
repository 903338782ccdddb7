import { appendTo, type Timer, type World } from '@millrace/base'
import type { RequestedHandover } from '@millrace/metadata'
import type { ControllerFrame } from '@millrace/rpc'
import type { CommittedMetadata } from './committed-metadata.ts'

/** The number of handovers that one election has in progress. It bounds the queue in which a leader's offer waits. */
const WINDOW = 2_000
const CHECK_US = 10_000
/** A request is repeated at this interval, because it may get lost and because it expires at the leader. */
const REPEAT_US = 500_000
/** A handover that takes longer than this is postponed until the next election. */
const DEADLINE_US = 5_000_000

export interface HandoverRequestsDeps {
  readonly world: Pick<World, 'timers' | 'clock' | 'log'>
  readonly committed: Pick<CommittedMetadata, 'image' | 'index'>
  /** Sends a frame to a broker, or drops it if the broker is not connected. */
  send(brokerId: number, frame: ControllerFrame): void
}

/**
 * Receives the handovers that did not happen, and the index of the metadata that has the others. The list is null if
 * another controller has taken over.
 */
type Finished = (postponed: readonly RequestedHandover[] | null, index: number) => void

interface RunningHandover {
  readonly handover: RequestedHandover
  readonly startedUs: number
  sentUs: number
  /** The index of the metadata in which the handover had not happened yet. */
  checkedIndex: number
}

interface Election {
  readonly handovers: readonly RequestedHandover[]
  readonly finished: Finished
  readonly running: Set<RunningHandover>
  readonly postponed: RequestedHandover[]
  started: number
  timer: Timer | null
}

/** Asks leaders to hand over to their preferred replicas, and waits until the metadata shows the result. */
export class HandoverRequests {
  private readonly deps: HandoverRequestsDeps
  private readonly elections = new Set<Election>()

  constructor(deps: HandoverRequestsDeps) {
    this.deps = deps
  }

  /** Starts the handovers of a decision, which must be committed. */
  run(handovers: readonly RequestedHandover[], finished: Finished): void {
    const election: Election = { handovers, finished, running: new Set(), postponed: [], started: 0, timer: null }
    this.elections.add(election)
    this.advance(election)
  }

  end(): void {
    for (const { timer, finished } of this.elections) {
      timer?.cancel()
      finished(null, this.deps.committed.index)
    }
    this.elections.clear()
  }

  private advance(election: Election): void {
    const { world } = this.deps
    const { handovers, running } = election
    const nowUs = world.clock.monotonicUs()
    this.collectResults(election, nowUs)
    const next = handovers.slice(election.started, election.started + WINDOW - running.size)
    election.started += next.length
    for (const handover of next) running.add({ handover, startedUs: nowUs, sentUs: -Infinity, checkedIndex: -1 })
    if (running.size === 0) return this.finish(election)
    this.sendDue(election, nowUs)
    election.timer = world.timers.after(CHECK_US, () => this.advance(election))
  }

  private collectResults({ running, postponed }: Election, nowUs: number): void {
    const { image, index } = this.deps.committed
    for (const request of running) {
      const hasTime = nowUs - request.startedUs < DEADLINE_US
      if (hasTime && request.checkedIndex === index) continue
      request.checkedIndex = index
      const { topicId, partition, leaderEpoch, successor } = request.handover
      const current = image.partition(topicId, partition)
      if (hasTime && current?.leaderEpoch === leaderEpoch) continue
      running.delete(request)
      if (current?.leader !== successor) postponed.push(request.handover)
    }
  }

  private sendDue({ running }: Election, nowUs: number): void {
    const byLeader = new Map<number, RequestedHandover[]>()
    for (const request of running) {
      if (nowUs - request.sentUs < REPEAT_US) continue
      request.sentUs = nowUs
      appendTo(byLeader, request.handover.leader, request.handover)
    }
    for (const [leader, handovers] of byLeader) this.deps.send(leader, { kind: 'handOver', handovers })
  }

  private finish(election: Election): void {
    const { postponed } = election
    this.elections.delete(election)
    if (postponed.length > 0)
      this.deps.world.log.info(
        { partitions: postponed.length },
        'preferred elections were postponed: the preferred leaders did not catch up in time',
      )
    election.finished(postponed, this.deps.committed.index)
  }
}
