import type { Logger } from '@millrace/base'
import type { Connector, Properties, SinkConnector, SourceConnector, SourceContext } from '../connector.ts'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import { groupOf } from '../settings/client-options.ts'
import { COMMON_KEYS, SINK_KEYS } from '../settings/common-keys.ts'
import { validConfig } from '../settings/config-values.ts'
import type { Registries } from '../converters/registry-connection.ts'
import type { OffsetStore } from '../state/offset-store.ts'
import { type ConversionParts, conversionParts } from '../tasks/conversion-parts.ts'
import { javaRegex } from '../transforms/java-regex.ts'
import { Comparison } from './comparison.ts'
import { Repair } from './repair.ts'
import { resultOf, type TableReport, type VerifyReport } from './report.ts'
import type { Session } from './session.ts'
import { SinkSides } from './sink-sides.ts'
import { type SourceParts, SourceSides } from './source-sides.ts'
import { ON_DISK } from './spill.ts'

export interface VerificationParts {
  readonly name: string
  /** With the secrets in place of their references. */
  readonly properties: Properties
  readonly workerProperties: Properties
  readonly registries: Registries
  readonly offsets: OffsetStore
  readonly foreignTopics: SourceParts['foreignTopics']
  readonly session: Session
  readonly log: Logger
  readonly repairs: boolean
}

type Outcome = Pick<VerifyReport, 'tables' | 'advice'>

const BUFFER_BYTES = 32 << 20
/** A signal is lost when the task restarts at the wrong moment. */
const REPAIR_ATTEMPTS = 3

/** Compares the topics of a connector with its tables. Rejects if it cannot start or continue. */
export async function verify(connector: Connector, parts: VerificationParts): Promise<VerifyReport> {
  const { kind } = connector
  const { tables, advice } = await (kind === 'source' ? ofSource(connector, parts) : ofSink(connector, parts))
  const none = tables.length === 0 ? [`Nothing was compared: the connector has no ${NOTHING_OF[kind]}.`] : []
  return { connector: parts.name, kind, result: resultOf(tables), tables, advice: [...advice, ...none] }
}

const NOTHING_OF = { source: 'tables', sink: 'records in its topics' } as const

async function ofSource(connector: SourceConnector, parts: VerificationParts): Promise<Outcome> {
  await using stack = new AsyncDisposableStack()
  const verifier = await opened(stack, parts, connector.verifier?.(contextOf(connector, parts)))
  const { foreignTopics } = parts
  const sides = await SourceSides.of(parts.session, { verifier, conversion: conversionOf(parts), foreignTopics })
  const comparison = stack.adopt(new Comparison(sides, ON_DISK), (one) => one.close())
  await comparison.run()
  const found = comparison.report()
  if (!parts.repairs || resultOf(found) === 'equal') return { tables: found, advice: [] }
  if (verifier.repairProblem !== null) return { tables: found, advice: [verifier.repairProblem] }
  const repair = new Repair(parts.session, sides, comparison)
  let tables = found
  for (let left = REPAIR_ATTEMPTS; left > 0 && (await repair.attempt()); left--) {
    await comparison.run()
    tables = comparison.report()
    if (resultOf(tables) !== 'different') break
  }
  if (resultOf(tables) === 'different' && repair.advice.size === 0)
    repair.advice.add('Differences remain. Look for warnings in the log of the worker, and run the repair again.')
  const withBefore = (table: TableReport, at: number): TableReport => ({
    ...table,
    beforeRepair: (found[at] ?? table).differences,
  })
  return { tables: tables.map(withBefore), advice: [...repair.advice] }
}

async function ofSink(connector: SinkConnector, parts: VerificationParts): Promise<Outcome> {
  const { name, properties, session } = parts
  await using stack = new AsyncDisposableStack()
  const verifier = await opened(stack, parts, connector.verifier?.(contextOf(connector, parts)))
  const { topics, 'topics.regex': regex } = validConfig(SINK_KEYS, properties)
  const pattern = regex === '' ? null : javaRegex(regex, 'topics.regex')
  const reads = (topic: string): boolean => pattern?.test(topic) ?? topics.includes(topic)
  const group = groupOf(name, properties)
  const sides = new SinkSides(session, { verifier, conversion: conversionOf(parts), group, topics, reads })
  const comparison = stack.adopt(new Comparison(sides, ON_DISK), (one) => one.close())
  await comparison.run()
  const tables = comparison.report()
  return { tables, advice: resultOf(tables) === 'different' ? [sinkAdvice(name)] : [] }
}

function sinkAdvice(name: string): string {
  return `A repair changes nothing in the tables of a sink. Delete surplus rows with SQL. For missing and changed rows, use insert.mode=upsert and trigger an incremental snapshot at the source. Or, if the topics still have all rows: stop the connector, empty all its tables, send DELETE /connectors/${encodeURIComponent(name)}/offsets to a worker, and resume it.`
}

/** Closing the connection aborts pending database calls, so it is closed as soon as the caller disconnects. */
async function opened<Verifier extends { close(): Promise<void> }>(
  stack: AsyncDisposableStack,
  { session: { signal } }: VerificationParts,
  opening: Promise<Verifier> | undefined,
): Promise<Verifier> {
  if (opening === undefined) throw new Error('This connector cannot be verified.')
  const verifier = await opening
  const close = (): Promise<void> => verifier.close().catch(() => undefined)
  signal.addEventListener('abort', () => void close(), { once: true })
  stack.defer(close)
  signal.throwIfAborted()
  return verifier
}

function conversionOf({
  properties,
  workerProperties: worker,
  registries,
  session,
  log,
}: VerificationParts): ConversionParts {
  const parts = { log, signal: session.signal, counts: { failed: 0, skipped: 0 } }
  return conversionParts(parts, validConfig(COMMON_KEYS, properties), { properties, worker, registries })
}

function contextOf(connector: Connector, parts: VerificationParts): SourceContext<ConfigOf<ConfigKeys>> {
  const { name, properties, offsets, session, log } = parts
  return {
    config: validConfig(connector.config, properties),
    properties,
    connector: name,
    task: 0,
    log,
    signal: session.signal,
    bufferBytes: BUFFER_BYTES,
    status: (text) => session.step(text),
    gauge: () => undefined,
    requestTaskConfigs: () => undefined,
    offset: (partition) => offsets.readToEnd().then(() => offsets.get(name, partition)),
    offsets: () => offsets.readToEnd().then(() => offsets.all(name)),
    // A comparison must not leave out rows.
    reject: (_position: unknown, error: unknown) => {
      throw error
    },
  }
}
