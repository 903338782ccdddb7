import { getOrInsert, type Random } from '@millrace/base'
import { sameVoter } from '@millrace/raft'
import type { Member } from '@millrace/raft/model'
import type { RaftSimulation } from './raft-simulation.ts'

/** The unfinished work of a member. */
interface PendingWork {
  /** Incremented for each new process, so that work of an earlier process never completes. */
  incarnation: number
  syncing: boolean
  reading: boolean
  fetching: boolean
  settling: boolean
}

const IDLE: PendingWork = { incarnation: 0, syncing: false, reading: false, fetching: false, settling: false }

/**
 * Simulates the asynchronous work that a node does for its Raft state machine: syncs, reads, snapshot fetches and
 * end-of-turn outputs.
 */
export class AsyncWork {
  /** The mean duration of a sync. */
  syncUs: number
  /** The member whose syncs never complete. */
  hanging: Member | null = null
  /**
   * The chance, in percent, that the state machine's output is processed at the end of the turn instead of right after
   * the input.
   */
  private laziness: number
  private readonly sim: RaftSimulation
  private readonly random: Random
  private readonly busy = new Map<Member, PendingWork>()

  constructor(sim: RaftSimulation, random: Random, { syncUs, laziness }: { syncUs: number; laziness: number }) {
    this.sim = sim
    this.random = random
    this.syncUs = syncUs
    this.laziness = laziness
  }

  heal(): void {
    this.syncUs = 500
    this.laziness = 0
  }

  /** Discards a member's unfinished work when its process exits. */
  end(member: Member): void {
    this.busy.set(member, { ...IDLE, incarnation: this.of(member).incarnation + 1 })
  }

  /** Starts the asynchronous work that the state machine's last output requested. */
  startDue(member: Member): void {
    const busy = this.of(member)
    if (member.writes.length > 0 && !busy.syncing && member !== this.hanging) {
      busy.syncing = true
      this.later(member, 2 * this.syncUs, () => {
        busy.syncing = false
        member.sync(1 + this.random.below(member.writes.length))
        this.startDue(member)
      })
    }
    if (member.reads.length > 0 && !busy.reading) {
      busy.reading = true
      this.later(member, 2000, () => {
        busy.reading = false
        member.completeRead()
        this.startDue(member)
      })
    }
    if (member.wants !== null && !busy.fetching) {
      busy.fetching = true
      this.later(member, 20_000, () => {
        busy.fetching = false
        this.fetch(member)
        this.startDue(member)
      })
    }
  }

  /** Randomly defers an output to the end of the turn, as a node does when it batches several inputs. */
  defers(member: Member): boolean {
    if (this.laziness === 0 || this.random.below(100) >= this.laziness) return false
    const busy = this.of(member)
    if (busy.settling) return true
    busy.settling = true
    this.later(member, 5000, () => {
      busy.settling = false
      member.processOutput()
    })
    return true
  }

  private fetch(member: Member): void {
    const { wants } = member
    if (wants === null) return
    const { group } = this.sim
    this.sim.count('fetch')
    const source = group.all.find((other) => sameVoter(other.voter, wants.from))
    const snapshot = source?.disk.snapshot ?? null
    if (source === undefined || !source.up || group.isCut(source.voter.id, member.voter.id)) return
    if (snapshot !== null && snapshot.index === wants.index) member.install(snapshot)
  }

  /** Calls `run` after a random delay of up to `maxUs`, unless the process exits first. */
  private later(member: Member, maxUs: number, run: () => void): void {
    const { incarnation } = this.of(member)
    this.sim.loop.after(1 + this.random.below(maxUs), () => {
      if (this.of(member).incarnation === incarnation) run()
    })
  }

  private of(member: Member): PendingWork {
    return getOrInsert(this.busy, member, () => ({ ...IDLE }))
  }
}
