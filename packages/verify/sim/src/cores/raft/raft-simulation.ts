import { Violation } from '@millrace/history-checker'
import type { Random } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { includesVoter, sameVoter, type createRaft, type VoterId } from '@millrace/raft'
import { Group, voterName, parseVoter, type Member } from '@millrace/raft/model'
import { EventLoop } from '../event-loop.ts'
import { pick } from '../chance.ts'
import { AsyncWork } from './async-work.ts'
import { Links } from './links.ts'
import { Nemesis } from './nemesis.ts'
import { ReadIndexChecks } from './read-index-checks.ts'

/** The invariant name under which a failure to converge is reported. */
export const RAFT = 'raft core'

export interface RaftSimulationOptions {
  readonly seed: number
  readonly create?: typeof createRaft
  /** Weights of the kinds of faults. Random if absent. */
  readonly faults?: Readonly<Record<string, number>>
  readonly trace?: (line: string) => void
}

export interface RaftSimulationResult {
  readonly events: number
  readonly checks: number
  readonly committed: number
  readonly confirmedRounds: number
  readonly counts: ReadonlyMap<string, number>
}

const SECOND_US = 1_000_000
const TICK_US = 10_000

/**
 * A Raft group on virtual time with random faults: messages are lost, duplicated and reordered, links are partitioned
 * in one or both directions, connections break, nodes crash with unsynced writes, disks are wiped, voters are removed
 * and added, and leaders hand over. The invariants are checked after every output of a state machine.
 */
export class RaftSimulation {
  readonly loop: EventLoop
  readonly random: Random
  readonly group: Group
  readonly links: Links
  readonly size: number
  readonly counts = new Map<string, number>()
  readonly asyncWork: AsyncWork
  faulty = true
  private readonly rounds: ReadIndexChecks
  private readonly trace: ((line: string) => void) | undefined
  private proposals = 0

  constructor({ seed, create, faults: weights, trace }: RaftSimulationOptions) {
    const random = new SeededRandom(`raft core ${seed}`)
    this.random = random
    this.trace = trace
    this.loop = new EventLoop(random.fork('agenda'))
    this.size = pick(random, [3, 5])
    const rate = (max: number): number => (random.below(2) === 0 ? 0 : random.below(max + 1))
    const faults = { lost: rate(8), doubled: rate(4), reordered: rate(10) }
    const delays = { delayUs: pick(random, [500, 3000, 15_000]), ...faults }
    this.links = new Links({ loop: this.loop, random: random.fork('links') }, delays, (envelope) => {
      trace?.(this.at(`${voterName(envelope.from)} > ${voterName(envelope.to)} ${formatMessage(envelope.message)}`))
      this.group.deliver(envelope)
    })
    const machines = random.fork('machines')
    const paces = { laziness: pick(random, [0, 0, 30, 80]), syncUs: pick(random, [200, 2000, 10_000]) }
    this.asyncWork = new AsyncWork(this, random.fork('chores'), paces)
    this.group = new Group({
      random: (n) => machines.below(n),
      carrier: this.links,
      lazy: (member) => this.asyncWork.defers(member),
      settled: (member) => this.asyncWork.startDue(member),
      ...(create === undefined ? {} : { create }),
      config: {
        maxTailBytes: pick(random, [200, 2000, 100_000]),
        maxUncommittedBytes: 600,
        maxInflightAppends: 1 + random.below(5),
        maxBytesPerAppend: pick(random, [1, 40, 200]),
      },
    })
    this.group.form(Array.from({ length: this.size }, (_, at) => parseVoter(String(at + 1))))
    this.rounds = new ReadIndexChecks(this.group)
    this.begin()
    void new Nemesis(this, random.fork('nemesis'), weights)
  }

  private begin(): void {
    const { random } = this
    for (let id = 1; id <= this.size; id++)
      this.every(TICK_US - 1000 + random.below(2000), () => this.group.member(id).step({ kind: 'tick' }))
    this.every(pick(random, [500, 2000, 10_000]), () => this.propose())
    this.every(pick(random, [50_000, 500_000]), () => this.any()?.takeSnapshot(random.below(20)))
    this.every(5_000, () => this.rounds.check())
    this.every(20_000, () => this.reconfigureVoters())
    // Start read-index rounds on all members, not just the current leader, to check that a deposed leader cannot get a
    // round confirmed.
    this.every(pick(random, [3_000, 50_000]), () => this.group.all.forEach((member) => this.rounds.begin(member)))
  }

  /** Runs one seed: first with faults, then without. At the end all members must agree and accept a proposal. */
  run(faultyUs = 5 * SECOND_US): RaftSimulationResult {
    const { loop } = this
    while (loop.nowUs < faultyUs) loop.step()
    this.heal()
    this.within(60, 'the members do not agree', () => this.agree())
    const leader = this.group.leader()
    if (leader !== null) this.group.propose(leader, 'the end')
    // Keep proposing, because a late message may still trigger an election.
    this.within(20, 'the last proposal does not reach all members', () => {
      if (this.random.below(50) === 0) this.proposeTo(this.group.leader(), 'the end')
      return this.group.all.every((member) => member.applied.at(-1) === 'the end')
    })
    this.hangLeaderDisk()
    const { checks, committedEntries } = this.group.invariants
    const { confirmed } = this.rounds
    const { counts } = this
    return { events: loop.events, checks, committed: committedEntries.length, confirmedRounds: confirmed, counts }
  }

  /** Makes the leader's disk hang permanently. The other members must still make progress. */
  private hangLeaderDisk(): void {
    const sick = this.group.leader()
    if (sick === null) return
    this.log(`the disk of ${voterName(sick.voter)} hangs`)
    this.asyncWork.hanging = sick
    sick.step({ kind: 'disk', stalled: true })
    this.within(20, 'a hanging disk stops the others', () => {
      this.proposeTo(this.group.leader(), 'without it')
      return this.group.all.every((member) => member === sick || member.applied.at(-1) === 'without it')
    })
  }

  private heal(): void {
    this.log('no more faults')
    this.faulty = false
    this.links.heal()
    this.asyncWork.heal()
    this.group.cuts.clear()
    for (const member of this.group.all) if (!member.up) this.restart(member)
  }

  private within(seconds: number, otherwise: string, holds: () => boolean): void {
    const untilUs = this.loop.nowUs + seconds * SECOND_US
    while (!holds()) {
      if (this.loop.nowUs > untilUs) {
        const states = this.group.all.map((member) => JSON.stringify(member.machine?.status()))
        throw new Violation(RAFT, `${otherwise} within ${seconds} s:\n${states.join('\n')}`)
      }
      for (let events = 0; events < 100; events++) this.loop.step()
    }
  }

  private agree(): boolean {
    const { group } = this
    const leader = group.leader()
    if (leader === null || leader.machine?.status().transferringTo !== null) return false
    const voters = leader.output?.voters ?? []
    const { appliedIndex } = leader
    return (
      voters.length === this.size &&
      appliedIndex >= group.invariants.committedEntries.length &&
      group.all.every(
        (member) =>
          (member === leader || member.output?.role === 'follower') &&
          includesVoter(voters, member.voter) &&
          member.appliedIndex >= appliedIndex &&
          member.applied[leader.applied.length - 1] === leader.applied.at(-1),
      )
    )
  }

  /** Calls `run` repeatedly, at random intervals that average `periodUs`. */
  every(periodUs: number, run: () => void): void {
    this.loop.after((periodUs >>> 1) + this.random.below(periodUs), () => {
      run()
      this.every(periodUs, run)
    })
  }

  any(): Member | null {
    const up = this.group.all.filter((member) => member.up)
    return up[this.random.below(Math.max(1, up.length))] ?? null
  }

  private propose(): void {
    if (this.faulty)
      this.proposeTo(this.random.below(10) === 0 ? this.any() : this.group.leader(), `x${++this.proposals}`)
  }

  private proposeTo(member: Member | null, value: string): void {
    if (member !== null) this.group.propose(member, value)
  }

  crash(member: Member): void {
    if (!member.up) return
    this.log(`crash of ${voterName(member.voter)}`)
    this.asyncWork.end(member)
    this.group.crash(member)
    // Restart half of the crashed members quickly, so that they return during the resulting election.
    const soonUs = pick(this.random, [10_000, SECOND_US / 2])
    this.loop.after(this.random.below(soonUs), () => this.restart(member))
  }

  /** Restarts a member, unless it already runs or was wiped. */
  private restart(member: Member): void {
    if (member.up || this.group.members.get(member.voter.id) !== member) return
    this.count('restart')
    this.log(`restart of ${voterName(member.voter)}`)
    this.group.restart(member)
  }

  /**
   * Manages membership as a real node does. A member that is not a voter becomes a learner, and is promoted once it has
   * caught up. If a voter with the same node ID remains from before a disk wipe, it is removed first.
   */
  private reconfigureVoters(): void {
    const leader = this.group.leader()
    if (leader === null) return
    for (const member of this.group.all) {
      const voters = leader.output?.voters ?? []
      if (includesVoter(voters, member.voter) || !member.up) continue
      leader.step({ kind: 'learner', learner: member.voter, present: true })
      const peer = leader.machine?.status().peers.find((other) => sameVoter(other.peer, member.voter))
      if (member !== leader && peer?.caughtUp !== true) continue
      const former = voters.find((voter) => voter.id === member.voter.id)
      this.change(leader, former === undefined ? { add: member.voter } : { remove: former })
    }
  }

  change(leader: Member, change: { add: VoterId } | { remove: VoterId }): void {
    leader.processOutput()
    const answer = leader.machine?.changeVoters(change)
    if (typeof answer === 'object') this.count('add' in change ? 'voters added' : 'voters removed')
    leader.processOutput()
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }

  log(what: string): void {
    this.trace?.(this.at(what))
  }

  private at(what: string): string {
    return `${(this.loop.nowUs / 1000).toFixed(3)} ${what}`
  }
}

function formatMessage(message: object): string {
  return JSON.stringify(message, (_, value: unknown) => (value instanceof Uint8Array ? `${value.length} bytes` : value))
}
