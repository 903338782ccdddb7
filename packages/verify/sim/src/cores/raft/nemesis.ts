import type { Random } from '@millrace/base'
import { includesVoter } from '@millrace/raft'
import { LogImage, type Member } from '@millrace/raft/model'
import { chance, weighted } from '../chance.ts'
import type { RaftSimulation } from './raft-simulation.ts'

/** Injects random faults into a Raft group. The mix of faults differs by seed, and one seed in eight has few faults. */
export class Nemesis {
  private readonly sim: RaftSimulation
  private readonly random: Random
  private readonly weights: Readonly<Record<string, number>>
  private readonly meanUs: number
  private wipes = 0

  constructor(sim: RaftSimulation, random: Random, weights: Readonly<Record<string, number>> = {}) {
    this.sim = sim
    this.random = random
    this.meanUs = 10_000 + random.below(200_000)
    const calm = random.below(8) === 0
    const weight = (max: number): number => (calm || chance(random, 25) ? 0 : random.below(max + 1))
    this.weights = {
      crash: weight(6),
      crashLeader: weight(6),
      crashAll: weight(1),
      breakLink: weight(10),
      cutLink: weight(6),
      isolateLeader: weight(4),
      slowDisks: weight(2),
      wipe: weight(4),
      remove: weight(3),
      transfer: weight(5),
      upheaval: weight(8),
      brokenElection: weight(6),
      ...weights,
    }
    this.next()
  }

  private next(): void {
    this.sim.loop.after(1000 + this.random.below(2 * this.meanUs), () => {
      if (!this.sim.faulty) return
      const name = weighted(this.random, this.weights)
      if (name !== null) this.inject(name)
      this.next()
    })
  }

  private inject(name: string): void {
    this.sim.count(name)
    this.sim.log(`fault: ${name}`)
    this.kinds[name]?.()
  }

  private readonly kinds: Readonly<Record<string, () => void>> = {
    crash: () => this.crash(this.sim.any()),
    crashLeader: () => this.crash(this.sim.group.leader()),
    crashAll: () => this.sim.group.all.forEach((member) => this.crash(member)),
    breakLink: () => this.sim.group.breakConnection(this.id(), this.id()),
    cutLink: () => {
      const [a, b] = [this.id(), this.id()]
      this.sim.group.cut(a, b)
      if (chance(this.random, 50)) this.sim.group.cut(b, a)
      this.healLater()
    },
    isolateLeader: () => {
      const leader = this.sim.group.leader()?.voter.id ?? this.id()
      const deaf = chance(this.random, 50)
      for (let other = 1; other <= this.sim.size; other++) {
        this.sim.group.cut(leader, other)
        if (deaf) this.sim.group.cut(other, leader)
      }
      this.healLater()
    },
    slowDisks: () => {
      const { syncUs } = this.sim.asyncWork
      this.sim.asyncWork.syncUs = Math.max(syncUs, 60_000)
      this.later(() => {
        if (this.sim.faulty) this.sim.asyncWork.syncUs = syncUs
      })
    },
    wipe: () => this.wipe(),
    remove: () => {
      const leader = this.sim.group.leader()
      const victim = this.sim.any()
      if (leader !== null && victim !== null && this.isWhole(leader)) this.sim.change(leader, { remove: victim.voter })
    },
    transfer: () => this.sim.group.leader()?.step({ kind: 'transferLeadership', to: this.sim.any()?.voter ?? null }),
    upheaval: () => this.forceElection(1 + this.random.below(2)),
    brokenElection: () => {
      this.forceElection(2)
      for (let at = 0; at < 2; at++) this.sim.loop.after(this.random.below(20_000), () => this.crash(this.sim.any()))
    },
  }

  private id(): number {
    return 1 + this.random.below(this.sim.size)
  }

  private later(run: () => void): void {
    this.sim.loop.after(this.random.below(1_000_000), run)
  }

  private healLater(): void {
    this.later(() => this.sim.group.cuts.clear())
  }

  /** Crashes a member. A random prefix of its unfinished writes survives. */
  private crash(member: Member | null): void {
    if (member === null) return
    if (chance(this.random, 50)) member.sync(this.random.below(member.writes.length + 1))
    this.sim.crash(member)
  }

  /** Disconnects the leader from all members, and makes several of them candidates. */
  private forceElection(candidates: number): void {
    const leader = this.sim.group.leader()
    for (const member of this.sim.group.all)
      if (leader !== null && member !== leader) member.step({ kind: 'connectionBroken', peer: leader.voter })
    for (let at = 0; at < candidates; at++) this.sim.any()?.step({ kind: 'campaign' })
  }

  /** Wipes a member's disk, but only if the previously wiped member is a voter again. */
  private wipe(): void {
    const { group } = this.sim
    const leader = group.leader()
    if (leader === null) return
    if (!this.isWhole(leader) || this.isUndecided()) return
    const victim = group.member(this.id())
    this.sim.crash(victim)
    this.sim.count('wiped')
    group.add({ id: victim.voter.id, directoryId: toDirectoryId(++this.wipes) }, new LogImage(), true)
  }

  /**
   * Whether any member may have an uncommitted change of the voter set. Such a member could become leader with
   * different voters, so no disk can be wiped safely.
   */
  private isUndecided(): boolean {
    return this.sim.group.all.some(
      ({ machine }) => machine === null || machine.view.votersIndex > machine.view.commitIndex,
    )
  }

  /** Whether every voter still has its disk. */
  private isWhole(leader: Member): boolean {
    return this.sim.group.all.every((member) => includesVoter(leader.output?.voters ?? [], member.voter))
  }
}

/** Returns a unique directory ID for each wipe, such as the `b` in the voter name `3b`. */
function toDirectoryId(wipe: number): string {
  return String.fromCodePoint(98 + (wipe % 25)).repeat(1 + Math.floor(wipe / 25))
}
