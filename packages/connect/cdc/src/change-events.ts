import {
  type ConfigProblem,
  type Logger,
  hasExactTypes,
  typesOffset,
  type Properties,
  type Schema,
  type SourceContext,
  type SourceMap,
  type SourcePosition,
  type SourceRecord,
  type SourceRemoval,
  valueProblems,
} from '@millrace/connect'
import { Ancestry } from './ancestry.ts'
import { ColumnRules, isRule } from './column-rules.ts'
import { type EventConfig, SELECT_OVERRIDES } from './config.ts'
import { Heartbeats } from './heartbeats.ts'
import type { ClosedWindow } from './incremental-snapshot.ts'
import { KEYED, KeySchemas } from './key-schemas.ts'
import type { NameLister } from './missing-tables.ts'
import { createFilter, compilePattern, splitName, topicName } from './names.ts'
import { type NumberedTables, PROTECTED, ProtectedColumns } from './protected-columns.ts'
import { RuleChanges } from './rule-changes.ts'
import { SignalTable } from './signals.ts'
import { TableEvents, type EventSettings, Clock } from './table-events.ts'
import type { TableStates } from './table-states.ts'
import { NAMED, TopicNames } from './topic-names.ts'
import { Transactions, type TransactionStart } from './transactions.ts'
import type { Column, Row, Table } from './types.ts'

export interface EventOptions {
  readonly config: EventConfig
  /** The raw configuration, for dynamic keys such as `column.mask.with.8.chars`. */
  readonly properties: Properties
  /** The schema of the `source` field, from `sourceSchema`. */
  readonly source: Schema
  readonly log: Logger
  /** The task's table states, which are told of each truncate event and each new key. */
  readonly states?: TableStates
  /**
   * The task context, which decides whether to skip a change that cannot be converted. If there is no context,
   * conversion errors are always thrown.
   */
  readonly context?: Pick<SourceContext<unknown>, 'reject'>
}

interface StartOptions {
  readonly offsets: readonly SourcePosition[]
  /** Lists the names of the database. The columns of a table must be in their order. */
  readonly listNames: NameLister<'table' | 'column'>
  readonly includes: (path: Table['path']) => boolean
  readonly listNumbers?: () => Promise<NumberedTables>
}

/** The offset field that tells the next task that the offsets were reset. */
const WAS_RESET = 'was_reset'

/** Converts database changes to Debezium change events. Each task has one instance. */
export class ChangeEvents {
  readonly signals: SignalTable
  readonly protectedColumns: ProtectedColumns
  /** Whether `table.include.list` and `table.exclude.list` capture a table. The signaling table is always captured. */
  readonly includes: (path: Table['path']) => boolean
  /** Whether settings without a value stand for exact types. Topics from before version 0.5 keep their types. */
  hasExactTypes = true
  private typesOffset: SourcePosition | null = null
  private wasReset = false
  private readonly options: EventOptions
  private readonly settings: EventSettings
  private readonly heartbeats: Heartbeats
  private readonly topics: TopicNames
  private readonly ruleChanges: RuleChanges
  private readonly ancestry = new Ancestry()

  /** Throws if a setting is invalid; `eventProblems` reports which one. */
  constructor(options: EventOptions) {
    const { config, properties, source } = options
    const prefix = config['topic.prefix']
    const delimiter = config['topic.delimiter']
    this.options = options
    const { signals, includes } = capturedNames(config)
    this.signals = signals
    this.includes = includes
    this.heartbeats = new Heartbeats(config)
    this.topics = new TopicNames(config)
    this.protectedColumns = new ProtectedColumns(config, properties, this.ancestry)
    this.ruleChanges = new RuleChanges(prefix, properties)
    const transactionTopic = topicName([prefix, config['topic.transaction']].join(delimiter))
    this.settings = {
      config,
      source,
      signals: this.signals,
      states: options.states,
      rules: new ColumnRules(config, properties, this.ancestry),
      includesColumn: createFilter(config['column.include.list'], []),
      excludesColumn: this.ancestry.inherited(compilePattern(config['column.exclude.list'])),
      keySchemas: new KeySchemas(prefix),
      keyOf: keyColumns(config['message.key.columns']),
      skipped: new Set(config['skipped.operations']),
      hasTombstones: config['tombstones.on.delete'],
      transactions: config['provide.transaction.metadata'] ? new Transactions(transactionTopic) : null,
      clock: new Clock(),
      properties,
    }
  }

  /** Restores what the offsets record about tables, and checks it against the database. Call this before `table`. */
  async start({ offsets, listNames, includes, listNumbers }: StartOptions): Promise<void> {
    const { topics, protectedColumns, ruleChanges, ancestry } = this
    const { states, config } = this.options
    for (const { records } of [topics, this.settings.keySchemas]) records.restore(offsets)
    const tables = (await listNames('table', Number.MAX_SAFE_INTEGER)).map(splitName).filter(includes)
    const server = config['topic.prefix']
    const own = offsets.filter(({ sourcePartition }) => sourcePartition['server'] === server)
    this.wasReset = own.some(({ sourceOffset }) => WAS_RESET in sourceOffset)
    this.hasExactTypes = hasExactTypes(own)
    this.typesOffset = own.length === 0 || this.wasReset ? typesOffset(own, { server }) : null
    // A snapshot does not remove the rows that were deleted between the former position and its own.
    if (this.wasReset) for (const path of tables) if (!this.signals.has(path)) states?.mark(path.join('.'), 'gap')
    for (const path of topics.start(tables))
      if (own.length > 0) states?.mark(path.join('.'), 'unread', 'its topic name was also that of another table')
    ruleChanges.records.restore(offsets)
    const needsColumns = protectedColumns.hasRules || ruleChanges.changed.length > 0
    const columns = needsColumns ? await listNames('column', Number.MAX_SAFE_INTEGER) : []
    const numbered = needsColumns ? await listNumbers?.() : undefined
    for (const { name, ancestors } of numbered?.tables ?? []) ancestry.set(name, ancestors)
    if (protectedColumns.hasRules) await protectedColumns.start(offsets, columns, numbered)
    const outdated = ruleChanges.apply(columns, ancestry)
    for (const path of tables)
      if (outdated.has(path.join('.')) && !this.signals.has(path))
        states?.mark(path.join('.'), 'outdated', 'the rules for its columns have changed')
  }

  /** Puts the offsets that record facts about tables before the items, as `TableStates.saveWith` does. */
  saveWith<Item>(items: readonly Item[]): readonly (Item | SourcePosition | SourceRemoval)[] {
    if (items.length === 0) return items
    const owners = [this.topics.records, this.settings.keySchemas.records, this.protectedColumns]
    const facts = owners.flatMap((owner) => owner.takeChanges())
    // A commit can end after any offset. The types must precede all others. A reset and former rules must outlast
    // their marks.
    const { typesOffset: types, wasReset } = this
    this.typesOffset = null
    if (types !== null && !wasReset) facts.unshift(types)
    const late = [...(types !== null && wasReset ? [types] : []), ...this.ruleChanges.records.takeChanges()]
    const own = late.length === 0 ? items : [...late, ...items]
    const rest = this.options.states?.saveWith(own) ?? own
    return facts.length === 0 ? rest : [...facts, ...rest]
  }

  /**
   * Builds the schemas of a table. Cache the result until the table's structure changes. Throws if its records could
   * expose a masked or excluded column.
   */
  table(table: Table): TableEvents {
    this.ancestry.set(table.path.join('.'), table.ancestors ?? [])
    this.protectedColumns.check(table)
    return new TableEvents(table, this.topics.of(table.path), this.settings)
  }

  /**
   * Starts a transaction, and returns its record for the transaction topic, if any. `provide.transaction.metadata`
   * numbers the changes within a transaction. To keep the numbers correct after a restart, the caller must convert the
   * whole transaction again, including changes that were already delivered.
   */
  begin(start: TransactionStart): readonly SourceRecord[] {
    const { transactions } = this.settings
    return transactions === null ? [] : [transactions.begin(start)]
  }

  /** The `transaction` block of a record that belongs to no table. */
  partOfTransaction(name: string): Row | null {
    return this.settings.transactions?.next(name) ?? null
  }

  end(position: SourcePosition & { readonly timestampMs: number }): readonly SourceRecord[] {
    const { transactions } = this.settings
    return transactions === null ? [] : [transactions.end(position)]
  }

  /** A heartbeat, if `heartbeat.interval.ms` has passed since the last one. */
  heartbeat(position: SourcePosition): readonly SourceRecord[] {
    return this.heartbeats.next(position)
  }

  /** Converts a chunk of an incremental snapshot to records. Call it when the chunk's window has closed. */
  *windowRecords(
    { path, events, rows, errors = [], surplus = [], truncates }: ClosedWindow,
    { source, sourcePartition, offsetWith }: WindowPosition,
  ): Generator<SourceRecord, void, void> {
    // Report errors before emitting any row, so that the offset never moves past a row that fails the task.
    for (const error of errors) this.failed(error, { sourcePartition, sourceOffset: { table: path.join('.') } })
    const change = { source, sourcePartition, sourceOffset: offsetWith({}), previousOffset: offsetWith({}) }
    if (truncates === true) yield* events.removalOfAll(change)
    for (const key of surplus) yield* events.removal(key, change)
    for (const { row, progress } of rows) {
      const sourceOffset = offsetWith(progress)
      const position = { sourcePartition, sourceOffset, previousOffset: sourceOffset }
      try {
        yield* events.records({ operation: 'r', before: null, after: row, source, ...position })
      } catch (error) {
        this.failed(error, position)
      }
    }
  }

  /** Runs a conversion. Returns undefined if it fails, and the settings allow skipping it. */
  attempt<Result>(position: SourcePosition, convert: () => Result): Result | undefined {
    try {
      return convert()
    } catch (error) {
      this.failed(error, position)
      return undefined
    }
  }

  /**
   * Handles a change that could not be converted. Rethrows the error, unless the connector is configured to skip such
   * changes.
   */
  failed(error: unknown, position: SourcePosition): void {
    const { config, context } = this.options
    if (context === undefined) throw error
    const mode = config['event.processing.failure.handling.mode']
    context.reject(position, error, mode === 'skip' ? 'ignore' : mode)
  }
}

/** Keeps what the offsets record about the topics, and makes the next task repair them. */
export function offsetsAfterReset(offsets: readonly SourcePosition[]): readonly SourcePosition[] {
  const byServer = Map.groupBy(offsets, ({ sourcePartition }) => sourcePartition['server'] ?? null)
  return [...byServer].flatMap(([server, own]) => {
    const { sourcePartition, sourceOffset } = typesOffset(own, { server })
    const facts = own.filter((offset) => [NAMED, KEYED, ...PROTECTED].some((field) => field in offset.sourcePartition))
    return [{ sourcePartition, sourceOffset: { ...sourceOffset, [WAS_RESET]: true } }, ...facts]
  })
}

/** Returns the part of `ChangeEvents` that selects tables, which validation can use without a task. */
export function capturedNames(config: EventConfig): Pick<ChangeEvents, 'signals' | 'includes'> {
  const signals = new SignalTable(config)
  const includesTable = createFilter(config['table.include.list'], config['table.exclude.list'])
  return { signals, includes: (path) => signals.has(path) || includesTable(path.join('.')) }
}

/** The log position at which a snapshot window closes. */
export interface WindowPosition {
  /** The `source` field of the records. */
  readonly source: Row
  readonly sourcePartition: SourceMap
  /** Builds a row's source offset from the snapshot's progress after that row. */
  readonly offsetWith: (progress: SourceMap) => SourceMap
}

/** Validates the settings of `ChangeEvents`, beyond the types of their values. */
export function eventProblems(config: EventConfig, properties: Properties): readonly ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const check = (key: string, read: () => unknown): void => void problems.push(...valueProblems(key, read))
  for (const [included, excluded] of EXCLUSIVE) {
    check(included, () => compilePattern(config[included]))
    check(excluded, () => compilePattern(config[excluded]))
    if (config[included].length > 0 && config[excluded].length > 0)
      problems.push({
        key: excluded,
        message: `${excluded} and ${included} are mutually exclusive. Set only one of them.`,
      })
  }
  check('reread.exclude.list', () => compilePattern(config['reread.exclude.list']))
  check('message.key.columns', () => keyColumns(config['message.key.columns']))
  check('signal.data.collection', () => new SignalTable(config))
  for (const [key, list] of Object.entries(properties))
    if (key.startsWith('column.')) check(key, () => new ColumnRules(config, { [key]: list }))
  for (const key of Object.keys(properties))
    if (key.startsWith('column.mask.') && !isRule(key))
      problems.push({
        key,
        message:
          'This setting would mask nothing. Name it column.mask.with.N.chars, or column.mask.hash.v2.ALGORITHM.with.salt.SALT.',
      })
  for (const key of UNSUPPORTED)
    if (config[key]) problems.push({ key, message: `${key} requires Java classes. Use transforms instead.` })
  return problems
}

/** Whether a dynamic configuration key is recognized. */
export function hasEventKey(key: string): boolean {
  return isRule(key) || key.startsWith(SELECT_OVERRIDES)
}

const UNSUPPORTED = ['converters', 'post.processors'] as const
const EXCLUSIVE = [
  ['table.include.list', 'table.exclude.list'],
  ['column.include.list', 'column.exclude.list'],
] as const

const KEY_COLUMNS = /^([^:]+):([^:,]+(?:,[^:,]+)*)$/

/** Parses `TABLE:COLUMN,COLUMN;TABLE:COLUMN`, where all names are regular expressions. */
function keyColumns(text: string | null): EventSettings['keyOf'] {
  const own = (table: Table): readonly Column[] =>
    table.key.flatMap((name) => table.columns.find((column) => column.name === name) ?? [])
  const patterns = (text ?? '').split(';').flatMap((part) => {
    if (part.trim() === '') return []
    const [, table, columns] = KEY_COLUMNS.exec(part.trim()) ?? []
    if (table === undefined || columns === undefined) throw new Error(`"${part}" is not TABLE:COLUMN,COLUMN`)
    return columns.split(',').map((column) => compilePattern(`${table}.${column.trim()}`.replaceAll(',', '\\,')))
  })
  return (table) => {
    const name = (column: Column): string => [...table.path, column.name].join('.')
    const chosen = new Set(patterns.flatMap((fits) => table.columns.filter((column) => fits(name(column)))))
    return chosen.size === 0 ? own(table) : [...chosen]
  }
}
