// Runs SQLite in a separate process, which is killed if a statement takes too long. There is no other way to interrupt
// a statement, and a busy thread cannot be stopped.
import { writeFileSync } from 'node:fs'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { Worker } from 'node:worker_threads'
import type { ResultNote } from '../notes.ts'
import { tokenize } from '../tokens.ts'
import { addFunctions, type WithOwnErrors } from './functions.ts'
import { createIndexes, rewriteWithIndexes } from './joins.ts'
import {
  type EngineResponse,
  type AnyRequest,
  type CheckResult,
  type Findings,
  type QueryRow,
  type RequestName,
  type Requests,
  sizeOfRow,
  type SqlValue,
  type ResultColumns,
} from './messages.ts'
import { rewriteStatement } from './rewriting/statement.ts'
import { quoteIdentifier } from './rewriting/terms.ts'
import { VERIFIED } from './rewriting/verified.ts'
import { TopicTables } from './tables.ts'

/** The name of the view that wraps the user's statement. No topic can have this name. */
const RESULT = 'the result'
const MAX_RESPONSE_BYTES = 4e6
const MAX_ROW_BYTES = 150e6

/** Handles the requests of the parent process. */
export function serve(): void {
  const [, , maxMemoryBytes] = process.argv
  watch(Number(maxMemoryBytes))
  raiseOomScore()
  const program = new Program()
  process.on('message', (request: AnyRequest) => {
    let answer: EngineResponse
    try {
      answer = { answer: program.handle(request) }
    } catch (error) {
      answer = { problem: (error as Error).message, isUndecodable: error instanceof NotJson }
    }
    process.send?.(answer)
  })
  process.on('disconnect', () => process.exit())
  // Ignore terminal signals such as Ctrl-C. The parent handles them, and decides how this process exits.
  for (const signal of ['SIGINT', 'SIGHUP']) process.on(signal, () => {})
}

/**
 * Starts a watchdog thread that kills this process if memory use exceeds the limit or the parent process exits. A
 * separate thread is needed because a running statement blocks the main thread.
 */
function watch(maxMemoryBytes: number): void {
  const code = `
    const { workerData: { max, parent } } = require('node:worker_threads')
    setInterval(() => {
      const isFull = process.memoryUsage.rss() > max
      if (isFull) require('node:fs').writeSync(2, 'OUT OF MEMORY')
      if (isFull || process.ppid !== parent) process.kill(process.pid, 'SIGKILL')
    }, 10)`
  new Worker(code, { eval: true, workerData: { max: maxMemoryBytes, parent: process.ppid } }).unref()
}

/**
 * Makes the kernel's OOM killer choose this process rather than the Millrace node. The memory watchdog is not enough,
 * because a statement can exhaust a container's memory between two checks.
 */
function raiseOomScore(): void {
  try {
    writeFileSync('/proc/self/oom_score_adj', '1000', { flag: 'r+' })
  } catch {
    // Ignore the error, because the file exists only on Linux.
  }
}

/** Thrown for a field of text that is not JSON. */
class NotJson extends Error {}

class Program {
  private readonly db = new DatabaseSync(':memory:')
  private readonly withOwnErrors: WithOwnErrors
  private readonly tables = new TopicTables(this.db)
  private columns: readonly string[] = []
  private jsonForms: ReadonlyMap<number, string> = new Map()
  private rows: Iterator<Record<string, SqlValue>> | null = null
  private statement: StatementSync | null = null
  private skipUndecodable = false
  private maxRowBytes = MAX_ROW_BYTES
  private notes: ResultNote[] = []
  /**
   * The kinds of warning that have been reported. The result gets one note per kind rather than just the first warning,
   * so that a harmless warning cannot hide a serious one.
   */
  private readonly warnedKinds = new Set<string>()

  constructor() {
    // Keep large sorts in memory, where the memory limit applies, so that they cannot fill the disk.
    this.db.exec('pragma temp_store = memory; pragma journal_mode = off')
    this.withOwnErrors = addFunctions(this.db, (sentence, kind) => {
      if (kind.endsWith('not-json') && !this.skipUndecodable) throw new NotJson(sentence())
      // Keys and values that are not JSON were already counted while the records were loaded.
      if (kind !== 'record-not-json' && !this.warnedKinds.has(kind))
        this.notes.push({ kind: 'inexact', message: sentence() })
      this.warnedKinds.add(kind)
    })
  }

  handle(request: AnyRequest): unknown {
    return this.withOwnErrors(() => (this.handlers[request.name] as (request: AnyRequest) => unknown)(request))
  }

  private readonly handlers: { readonly [N in RequestName]: (request: Requests[N]['ask']) => Requests[N]['answer'] } = {
    check: ({ sql }) => this.check(sql),
    uses: ({ sql }) => rewriteStatement(sql, { topics: this.tables.topics }).uses,
    create: ({ topic }) => {
      this.tables.create(topic)
      return null
    },
    insert: (request) => {
      this.tables.insert(request)
      return null
    },
    run: ({ sql, maxRowBytes = MAX_ROW_BYTES, findings, skipUndecodable = false }) => {
      this.skipUndecodable = skipUndecodable
      this.maxRowBytes = maxRowBytes
      return this.run(sql, findings)
    },
    next: ({ max }) => this.next(max),
    notes: () => this.notes,
    clear: ({ topic }) => {
      this.tables.clear(topic)
      return null
    },
  }

  /** Compiles the statement as a view. Only a query can define a view, so this rules out writes and `attach`. */
  private check(sql: string): CheckResult {
    const whole = asView(sql)
    try {
      const { sourceSQL } = this.db.prepare(whole)
      const rest = tokenize(whole.slice(sourceSQL.length))
      if (rest.some(({ kind, text }) => kind !== 'end' && text !== ';')) return { is: 'several' }
    } catch (error) {
      if (!/^(?:select|with|values)$/.test(tokenize(sql)[0]?.text ?? '')) return { is: 'no-query' }
      throw error
    }
    try {
      this.db.prepare(sql)
      return { is: 'good' }
    } catch (error) {
      const [, table] = /^no such table: ([^]*)$/.exec((error as Error).message) ?? []
      if (table !== undefined) return { is: 'missing', table }
      throw error
    }
  }

  /**
   * Starts the statement and returns its column names. The statement runs as a view, so SQLite makes duplicate column
   * names unique.
   */
  private run(sql: string, findings: Findings | undefined): ResultColumns {
    this.rows?.return?.()
    this.notes = []
    this.warnedKinds.clear()
    this.db.exec(`drop view if exists ${quoteIdentifier(RESULT)}`)
    const rewritten = rewriteWithIndexes(sql, { ...findings, topics: this.tables.topics, withJsonForms: true })
    const unverified = [...rewritten.constructs].filter((name) => !VERIFIED.has(name))
    const message = `SQLite's rules apply to ${unverified.join(', ')}. They can differ from PostgreSQL's.`
    if (unverified.length > 0) this.notes.push({ kind: 'unverified', message })
    createIndexes(this.db, rewritten.indexes)
    this.db.prepare(asView(rewritten.sql)).run()
    const columns = this.db.prepare(`pragma table_info(${quoteIdentifier(RESULT)})`).all()
    this.jsonForms = rewritten.jsonForms
    this.columns = columns.slice(0, columns.length - this.jsonForms.size).map(({ name }) => String(name))
    this.statement = this.db.prepare(`select * from ${quoteIdentifier(RESULT)}`)
    this.statement.setReadBigInts(true)
    this.rows = this.statement.iterate() as Iterator<Record<string, SqlValue>>
    return { columns: this.columns, formats: this.columns.map((name) => rewritten.formatOf(name)) }
  }

  private next(max: number): readonly QueryRow[] {
    const found: QueryRow[] = []
    let size = 0
    while (found.length < max && size < MAX_RESPONSE_BYTES) {
      const { value, done = false } = this.rows?.next() ?? { value: null, done: true }
      if (done) {
        this.rows = null
        break
      }
      const row = value as Record<string, SqlValue>
      const values = this.columns.map((name) => displayValue(row[name] ?? null))
      const bytes = sizeOfRow(values)
      // Limit the row size, because the parent process must hold the row in memory too.
      if (bytes > MAX_ROW_BYTES) throw new Error(`A row of the result has more than ${MAX_ROW_BYTES / 1e6} MB.`)
      if (bytes > this.maxRowBytes) {
        const message = `The result ends before a row of more than ${this.maxRowBytes / 1e6} MB. Select less data in the statement.`
        this.notes.push({ kind: 'row-limit', message })
        this.rows = null
        break
      }
      size += bytes
      const textAt: number[] = []
      for (const [at, name] of this.jsonForms)
        if (/^\s*[[{]/.test(String(values[at])) && String(row[name]).startsWith('"')) textAt.push(at)
      found.push(textAt.length === 0 ? values : Object.assign(values, { textAt }))
    }
    return found
  }
}

function asView(sql: string): string {
  return `create temp view ${quoteIdentifier(RESULT)} as ${sql}`
}

function displayValue(value: SqlValue): SqlValue {
  if (typeof value !== 'bigint') return value
  const number = Number(value)
  return Number.isSafeInteger(number) ? number : value
}
