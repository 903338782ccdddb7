import type { RaftWrite } from '@millrace/base'
import {
  type createRaft,
  type RaftConfig,
  type RaftInput,
  type RaftMachine,
  type RaftMessage,
  type RaftOutput,
  type VoterId,
} from '../index.ts'
import { entryText, LogImage, type Snapshot } from './disk.ts'

/** What a member needs from its group. */
export interface MemberHooks {
  /** Whether the member defers processing its output. */
  lazy(member: Member): boolean
  send(from: Member, to: VoterId, message: RaftMessage): void
  /** Called before the write is applied to `memory`. */
  writes(member: Member, write: RaftWrite): void
  /** Called after every input, to check the invariants. */
  stepped(member: Member): void
  readonly create: typeof createRaft
}

/**
 * A simulated node. It consists of the Raft machine, a disk that loses unsynced writes in a crash, the list of applied
 * entries, and the outgoing messages that are waiting for a sync.
 */
export class Member {
  readonly voter: VoterId
  /** The content that survives a crash. */
  readonly disk: LogImage
  /** The content of the disk after all writes in progress. */
  memory: LogImage
  readonly #config: RaftConfig
  readonly #hooks: MemberHooks
  readonly #mayVote: boolean
  machine: RaftMachine | null = null
  output: RaftOutput | null = null
  writes: RaftWrite[] = []
  held: { to: VoterId; message: RaftMessage; after: number }[] = []
  reads: { request: number; from: number; to: number }[] = []
  applied: string[] = []
  appliedIndex = 0
  /** The snapshot that this member must fetch. */
  wants: RaftOutput['fetchSnapshot'] = null

  constructor(config: RaftConfig, hooks: MemberHooks, disk: LogImage, mayVote: boolean) {
    this.voter = config.self
    this.#config = config
    this.#hooks = hooks
    this.disk = disk
    this.memory = disk.copy()
    this.#mayVote = mayVote
  }

  get up(): boolean {
    return this.machine !== null
  }

  start(): void {
    const state = this.disk.start(this.#mayVote)
    this.memory = this.disk.copy()
    this.machine = this.#hooks.create(this.#config, state)
    this.applied = [...(this.disk.snapshot?.applied ?? [])]
    this.appliedIndex = this.disk.snapshot?.index ?? 0
    this.processOutput()
  }

  crash(): void {
    this.machine = null
    this.output = null
    this.writes = []
    this.held = []
    this.reads = []
    this.wants = null
    this.memory = this.disk.copy()
  }

  step(input: RaftInput): void {
    if (this.machine === null) return
    this.machine.step(input)
    if (!this.#hooks.lazy(this)) this.processOutput()
  }

  /** Does what the machine's output asks for. */
  processOutput(): void {
    const { machine } = this
    if (machine === null) return
    const output = machine.ready()
    this.output = output
    if (output.write !== null) {
      this.writes.push(output.write)
      this.#hooks.writes(this, output.write)
      this.memory.apply(output.write)
    }
    this.reads.push(...output.read)
    this.wants = output.fetchSnapshot
    this.#applyTo(output.commitIndex)
    for (const send of output.send) {
      if (send.after === 0) this.#hooks.send(this, send.to, send.message)
      else this.held.push(send)
    }
    this.#hooks.stepped(this)
  }

  /** Syncs the oldest `count` writes and sends the messages that waited for them. */
  sync(count = this.writes.length): void {
    for (const write of this.writes.splice(0, count)) {
      this.disk.apply(write)
      const free = this.held.filter(({ after }) => after <= write.token)
      this.held = this.held.filter(({ after }) => after > write.token)
      for (const { to, message } of free) this.#hooks.send(this, to, message)
      this.step({ kind: 'persisted', token: write.token })
    }
  }

  completeRead(): void {
    const read = this.reads.shift()
    if (read === undefined) return
    const entries = []
    for (let index = read.from; index <= Math.min(read.to, this.disk.lastIndex); index++) {
      const entry = this.disk.entry(index)
      if (entry === null) break
      entries.push(entry)
    }
    this.step({ kind: 'entries', request: read.request, entries })
  }

  /**
   * Takes a snapshot of the applied state. The snapshot is durable immediately. The log retains the last `keep` entries
   * that the snapshot covers.
   */
  takeSnapshot(keep: number): Snapshot | null {
    const term = this.memory.term(this.appliedIndex)
    if (this.machine === null || term === null || this.appliedIndex <= (this.disk.snapshot?.index ?? 0)) return null
    const snapshot = {
      index: this.appliedIndex,
      term,
      voters: this.#votersAt(this.appliedIndex),
      applied: [...this.applied],
    }
    this.disk.snapshot = snapshot
    this.memory.snapshot = snapshot
    this.step({ kind: 'snapshotReady', index: snapshot.index, term, trimTo: Math.max(0, snapshot.index - keep) })
    return snapshot
  }

  /** Installs a snapshot unless it is out of date. */
  install(snapshot: Snapshot): boolean {
    if (this.machine === null || this.output?.role === 'leader' || snapshot.index <= this.appliedIndex) return false
    this.disk.snapshot = snapshot
    this.memory.snapshot = snapshot
    this.applied = [...snapshot.applied]
    this.appliedIndex = snapshot.index
    const { index, term, voters } = snapshot
    this.step({ kind: 'snapshotInstalled', index, term, voterSet: { voters, addresses: [] } })
    return true
  }

  get electable(): boolean {
    return this.output !== null && this.output.role !== 'learner'
  }

  #applyTo(commitIndex: number): void {
    while (this.appliedIndex < commitIndex) {
      const entry = this.memory.entry(this.appliedIndex + 1)
      if (entry === null) throw new Error(`committed entry ${this.appliedIndex + 1} is missing`)
      this.appliedIndex++
      if (entry.kind === 'data') this.applied.push(entryText(entry))
    }
  }

  /** The voter set at an index. */
  #votersAt(index: number): readonly VoterId[] {
    const newest = this.memory.entries.findLast((entry) => entry.kind === 'voters' && entry.index <= index)
    if (newest !== undefined) return this.#config.voters.decode(newest.payload).voters
    return this.disk.snapshot?.voters ?? []
  }
}
