import { getOrInsert } from '@millrace/base'
import type { RowChange } from '../verifier.ts'
import type { RecordPosition } from './key-history.ts'
import { type TableReport, Tally } from './report.ts'
import { type KeyVerdict, Round, RowCodec, type TableRow } from './round.ts'
import { Lines, type SpillOptions } from './spill.ts'

export interface TopicChange {
  readonly change: RowChange
  readonly at: RecordPosition
  /** Whether the record may be that of another writer than the source connector. */
  readonly isForeign?: boolean
}

/**
 * The two sides of a comparison: a connector's topics and its tables. `tablesCaughtUp` and `topicsCaughtUp` resolve
 * with null on success, or with the reason why they gave up waiting.
 */
export interface Sides {
  readonly copy: 'topic' | 'table'
  /** Whether a row is a suspect if its last record predates a column in which it has a value. */
  readonly wantsNewColumns?: boolean
  /** Reads the records added to the topics since the last call. */
  records(): AsyncIterable<readonly TopicChange[]>
  tables(): readonly string[]
  /** Waits until the tables reflect the records that were read from the topics. */
  tablesCaughtUp(): Promise<string | null>
  /** Reads a table's rows. `wants` selects the keys that are needed, but other rows may be returned too. */
  rows(table: string, wants: (key: string) => boolean): AsyncIterable<readonly TableRow[]>
  /** Waits until the topics reflect the rows that were read from the tables. */
  topicsCaughtUp(): Promise<string | null>
  /** Why a table cannot be compared at all; null if it can. */
  tableProblem(table: string): string | null
  /** Why a difference may be spurious; null if it is real. */
  uncertaintyReason(judged: KeyVerdict): string | null
}

/** A key whose rows in the topic and the table have not been confirmed equal. */
export interface Suspect extends Pick<KeyVerdict, 'table' | 'key' | 'place'> {
  /**
   * Whether only the topic is known to have the row (`foreign` if from another writer), or only the table. Otherwise
   * its values may differ.
   */
  readonly kind: 'surplus' | 'foreign' | 'missing' | 'changed'
}

interface TableState {
  rows: number
  tally: Tally
  suspects: number
  /**
   * The keys that the next round must check again. Null if there are too many to keep in memory, in which case the next
   * round spills all rows to disk again.
   */
  keys: Set<string> | null
  readonly early: Map<number, RecordPosition>
  readonly late: Map<number, RecordPosition>
  readonly newColumns: Map<string, number>
}

const MAX_ROUNDS = 4
const MAX_KEYS_IN_MEMORY = 50_000

/**
 * Compares topics and tables while both keep changing. This class has no clock or I/O of its own.
 *
 * Each round reads the topics to their end, then the tables, then any new records, and waits for the connector between
 * these steps. The first round checks all keys. Each later round checks only the suspects: the keys that differed or
 * were still changing in the round before.
 */
export class Comparison {
  private readonly sides: Sides
  private readonly options: SpillOptions
  private readonly codec = new RowCodec()
  private readonly states = new Map<string, TableState>()
  private round: Round
  private suspectLines: Lines
  private isFirst = true

  constructor(sides: Sides, options: SpillOptions) {
    this.sides = sides
    this.options = options
    this.round = new Round(this.codec, options)
    this.suspectLines = new Lines(options)
  }

  /**
   * Runs rounds until every difference has been seen twice and no key is still changing, up to `MAX_ROUNDS`. A second
   * call checks only the keys that have not matched yet. `confirms` says that the sides have only the suspects of an
   * earlier comparison, so that the first round already sees a difference for the second time.
   */
  async run({ confirms = false } = {}): Promise<void> {
    for (let rounds = 1; ; rounds++) {
      const { isFirst } = this
      const found = await this.runRound()
      const isOpen = found.has('changing') || (isFirst && !confirms && found.has('different'))
      if (!isOpen || rounds === MAX_ROUNDS) return
    }
  }

  /** The suspects of the last round. */
  async *suspects(): AsyncGenerator<readonly Suspect[]> {
    for await (const lines of this.suspectLines.read()) yield lines.map((line) => JSON.parse(line) as Suspect)
  }

  report(): readonly TableReport[] {
    return this.sides.tables().map((table) => {
      const { rows, tally, newColumns } = this.stateOf(table)
      const reason = this.sides.tableProblem(table)
      const unverified = [...(reason === null ? [] : [{ reason }]), ...tally.unverified.values()]
      return { table, rows, differences: tally.differences, unverified, newColumns: Object.fromEntries(newColumns) }
    })
  }

  async close(): Promise<void> {
    await Promise.all([this.round.close(), this.suspectLines.close()])
  }

  private async runRound(): Promise<ReadonlySet<Finding>> {
    const { sides } = this
    await this.readRecords('early')
    const before = await sides.tablesCaughtUp()
    for (const table of sides.tables()) await this.readRows(table)
    const after = await sides.topicsCaughtUp()
    await this.readRecords('late')
    const { round } = this
    await this.suspectLines.close()
    this.suspectLines = new Lines(this.options)
    this.round = new Round(this.codec, this.options)
    try {
      return await this.judge(round, before ?? after)
    } finally {
      await round.close()
    }
  }

  private async readRecords(when: 'early' | 'late'): Promise<void> {
    for await (const records of this.sides.records()) {
      for (const { change, at, isForeign = false } of records) {
        const state = this.stateOf(change.table)
        if (change.kind === 'truncate') state[when].set(at.stream, at)
        else if (this.wants(state, change.key))
          this.round.record(when, change, { ...at, isForeign, row: change.kind === 'write' ? change.row : null })
      }
      await this.round.drain()
    }
  }

  private async readRows(table: string): Promise<void> {
    const state = this.stateOf(table)
    if (this.sides.tableProblem(table) !== null || (!this.isFirst && state.suspects === 0)) return
    const wants = (key: string): boolean => this.wants(state, key)
    for await (const rows of this.sides.rows(table, wants)) {
      if (this.isFirst) state.rows += rows.length
      for (const row of rows) if (wants(row.key)) this.round.row(table, row)
      await this.round.drain()
    }
  }

  private wants({ keys }: TableState, key: string): boolean {
    return this.isFirst || keys === null || keys.has(key)
  }

  private async judge(round: Round, stall: string | null): Promise<ReadonlySet<Finding>> {
    const found = new Set<Finding>()
    for (const state of this.states.values()) Object.assign(state, { tally: new Tally(), suspects: 0, keys: new Set() })
    const truncationsOf = (table: string) => {
      const { early, late } = this.stateOf(table)
      return { early: [...early.values()], late: [...late.values()] }
    }
    let kept = 0
    for await (const all of round.judge(truncationsOf, this.isFirst ? 'all' : 'suspects')) {
      for (const judged of all) {
        if (this.sides.tableProblem(judged.table) !== null) continue
        const finding = this.count(judged, stall)
        found.add(finding)
        if (finding !== 'equal') this.keep(judged, finding, kept++)
      }
      await this.round.drain()
      if (this.suspectLines.size > this.options.bufferSize) await this.suspectLines.flush()
    }
    for (const { early, late } of this.states.values()) {
      for (const [stream, at] of late) early.set(stream, at)
      late.clear()
    }
    this.isFirst = false
    return found
  }

  private count(judged: KeyVerdict, stall: string | null): Finding {
    const { table, key, verdict } = judged
    const { tally, newColumns } = this.stateOf(table)
    if (verdict.kind === 'equal') {
      for (const name of verdict.newColumns) newColumns.set(name, (newColumns.get(name) ?? 0) + 1)
      return verdict.lacksValues === true && this.sides.wantsNewColumns === true ? 'doubtful' : 'equal'
    }
    const reason = stall ?? (verdict.kind === 'doubtful' ? verdict.reason : this.sides.uncertaintyReason(judged))
    if (reason !== null || verdict.kind === 'changing') {
      tally.addUnverified(key, reason ?? 'the rows kept changing')
      return reason === null ? 'changing' : 'doubtful'
    }
    const isInCopy = (verdict.kind === 'onlyInTopic') === (this.sides.copy === 'topic')
    if (verdict.kind === 'changed') tally.addDifference({ kind: 'changed', key, columns: verdict.columns })
    else tally.addDifference({ kind: isInCopy ? 'surplus' : 'missing', key })
    return 'different'
  }

  private keep(judged: KeyVerdict, finding: Finding, kept: number): void {
    const { table, key, place, verdict } = judged
    const state = this.stateOf(table)
    state.suspects++
    if (kept >= MAX_KEYS_IN_MEMORY) state.keys = null
    state.keys?.add(key)
    this.round.suspect(judged)
    const isSurplus = finding === 'different' && verdict.kind === 'onlyInTopic'
    const surplus = judged.version?.isForeign === true ? 'foreign' : 'surplus'
    const kind = isSurplus ? surplus : verdict.kind === 'onlyInTable' ? 'missing' : 'changed'
    this.suspectLines.add(JSON.stringify({ table, key, place, kind } satisfies Suspect))
  }

  private stateOf(table: string): TableState {
    return getOrInsert(this.states, table, () => {
      const maps = { early: new Map(), late: new Map(), newColumns: new Map() }
      return { rows: 0, tally: new Tally(), suspects: 0, keys: new Set(), ...maps }
    })
  }
}

type Finding = 'equal' | 'different' | 'changing' | 'doubtful'
