import { hash } from 'node:crypto'
import type { Cell, ComparedColumn, KeyedRow, RowImage } from '../verifier.ts'
import { KeyHistory, type RecordPosition, type Truncations, type Verdict, type Version } from './key-history.ts'
import { Spill, type SpillOptions } from './spill.ts'

/** A table row, with the locator that a source needs to reread it. */
export interface TableRow extends KeyedRow {
  readonly place?: string
}

/** The result of comparing one key in one round. */
export interface KeyVerdict {
  readonly table: string
  readonly key: string
  readonly verdict: Verdict
  readonly version: Version | null
  readonly place: string | null
}

/** Values longer than this are replaced by their SHA-256 digest, which has 44 characters. */
const MAX_CELL_LENGTH = 43

/** Assigns numbers to repeated values such as table names, so that only the numbers need to be written to disk. */
class Interner<Thing> {
  readonly all: Thing[] = []
  private readonly numbers = new Map<Thing, number>()

  intern(thing: Thing): number {
    const known = this.numbers.get(thing)
    if (known !== undefined) return known
    this.numbers.set(thing, this.all.length)
    return this.all.push(thing) - 1
  }
}

/** Writes rows as arrays for JSON, and reads them back. */
export class RowCodec {
  readonly tables = new Interner<string>()
  private readonly shapes = new Interner<readonly ComparedColumn[]>()

  pack(row: RowImage | null): PackedRow {
    return row === null ? null : [this.shapes.intern(row.columns), row.cells.map(digest)]
  }

  unpack(row: PackedRow): RowImage | null {
    return row === null ? null : { columns: this.shapes.all[row[0]] ?? [], cells: row[1] }
  }
}

export type PackedRow = readonly [shape: number, cells: readonly Cell[]] | null

function digest(cell: Cell): Cell {
  if (typeof cell !== 'string' || cell.length <= MAX_CELL_LENGTH || cell.startsWith(DIGEST)) return cell
  return DIGEST + hash('sha256', cell, 'base64')
}

/**
 * Marks a value that is already a digest, so that encoding a row again does not rehash it. Real values never start with
 * this Unicode noncharacter.
 */
const DIGEST = '\uFFFF'

type Line =
  | readonly [key: string, table: number, kind: 'early' | 'late', PackedRow, stream: number, number, number, 0 | 1]
  | readonly [key: string, table: number, kind: 'row', PackedRow, place: string | null]
  | readonly [key: string, table: number, kind: 'suspect']

/**
 * One comparison round. It distributes records and rows by key hash into buckets that spill to disk, and then compares
 * them key by key.
 */
export class Round {
  private readonly codec: RowCodec
  private readonly spill: Spill

  constructor(codec: RowCodec, options: SpillOptions) {
    this.codec = codec
    this.spill = new Spill(options)
  }

  record(kind: 'early' | 'late', { table, key }: Pick<KeyVerdict, 'table' | 'key'>, version: Version): void {
    const { row, stream, offset, timestamp, isForeign } = version
    const { codec } = this
    this.add([key, codec.tables.intern(table), kind, codec.pack(row), stream, offset, timestamp, isForeign ? 1 : 0])
  }

  row(table: string, { key, row, place }: TableRow): void {
    this.add([key, this.codec.tables.intern(table), 'row', this.codec.pack(row), place ?? null])
  }

  /** Carries a suspect key over from the previous round. */
  suspect(judged: KeyVerdict): void {
    this.add([judged.key, this.codec.tables.intern(judged.table), 'suspect'])
    if (judged.version !== null) this.record('early', judged, judged.version)
  }

  drain(): Promise<void> {
    return this.spill.drain()
  }

  close(): Promise<void> {
    return this.spill.close()
  }

  /** Yields the verdicts bucket by bucket, either for all keys or only for the suspects. */
  async *judge(truncationsOf: (table: string) => Truncations, which: 'all' | 'suspects'): AsyncGenerator<KeyVerdict[]> {
    const names = this.codec.tables.all
    const truncations = names.map((table) => truncationsOf(table))
    for await (const bucket of this.spill.take((line) => (JSON.parse(line) as Line)[0])) {
      const tables = new Map<number, Map<string, KeyHistory>>()
      for await (const lines of bucket.read())
        for (const text of lines) {
          const line = JSON.parse(text) as Line
          const [key, table] = line
          const keys = tables.get(table) ?? new Map<string, KeyHistory>()
          const history = keys.get(key) ?? new KeyHistory(truncations[table] as Truncations)
          tables.set(table, keys.set(key, history))
          this.replay(history, line)
        }
      const judged: KeyVerdict[] = []
      for (const [number, keys] of tables)
        for (const [key, history] of keys) {
          const { version, locator, isSuspect } = history
          if (which === 'all' || isSuspect)
            judged.push({ table: names[number] as string, key, verdict: history.judge(), version, place: locator })
        }
      yield judged
    }
  }

  private replay(history: KeyHistory, line: Line): void {
    if (line[2] === 'suspect') history.isSuspect = true
    else if (line[2] === 'row') history.read(this.codec.unpack(line[3]) as RowImage, line[4])
    else {
      const position: RecordPosition = { stream: line[4], offset: line[5], timestamp: line[6] }
      history[line[2]]({ ...position, row: this.codec.unpack(line[3]), isForeign: line[7] === 1 })
    }
  }

  private add(line: Line): void {
    this.spill.add(line[0], JSON.stringify(line))
  }
}
