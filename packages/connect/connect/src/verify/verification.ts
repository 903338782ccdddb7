import type { Logger } from '@millrace/base'
import type { Connector, Properties, SinkConnector, SourceConnector, SourceContext } from '../connector.ts'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import { sinkGroupId } from '../settings/client-options.ts'
import { COMMON_KEYS, SINK_KEYS } from '../settings/common-keys.ts'
import { validConfig } from '../settings/config-values.ts'
import type { Registries } from '../converters/registry-connection.ts'
import type { OffsetStore } from '../state/offset-store.ts'
import { type ConversionDeps, conversionDeps } from '../tasks/conversion-deps.ts'
import { javaRegex } from '../transforms/java-regex.ts'
import { Comparison } from './comparison.ts'
import { Repair } from './repair.ts'
import { overallResult, type TableReport, type VerifyReport } from './report.ts'
import type { Session } from './session.ts'
import { SinkSides } from './sink-sides.ts'
import { type SourceDeps, SourceSides } from './source-sides.ts'
import { ON_DISK } from './spill.ts'

export interface VerificationDeps {
  readonly name: string
  /** The connector's configuration, with secret references resolved. */
  readonly properties: Properties
  readonly workerProperties: Properties
  readonly registries: Registries
  readonly offsets: OffsetStore
  readonly foreignTopics: SourceDeps['foreignTopics']
  readonly session: Session
  readonly log: Logger
  readonly repairs: boolean
}

type Outcome = Pick<VerifyReport, 'tables' | 'advice'>

const BUFFER_BYTES = 32 << 20
/** A repair may need several attempts, because the signals that it sends to the task can be lost in a task restart. */
const REPAIR_ATTEMPTS = 3

/** Compares the topics of a connector with its tables. Rejects if it cannot start or continue. */
export async function verify(connector: Connector, deps: VerificationDeps): Promise<VerifyReport> {
  const { kind } = connector
  const { tables, advice } = await (kind === 'source' ? verifySource(connector, deps) : verifySink(connector, deps))
  const none = tables.length === 0 ? [`Nothing was compared: the connector has no ${NOTHING_OF[kind]}.`] : []
  return { connector: deps.name, kind, result: overallResult(tables), tables, advice: [...advice, ...none] }
}

const NOTHING_OF = { source: 'tables', sink: 'records in its topics' } as const

async function verifySource(connector: SourceConnector, deps: VerificationDeps): Promise<Outcome> {
  await using stack = new AsyncDisposableStack()
  const verifier = await openVerifier(stack, deps, connector.verifier?.(createContext(connector, deps)))
  const { foreignTopics } = deps
  const sides = await SourceSides.of(deps.session, { verifier, conversion: createConversion(deps), foreignTopics })
  const comparison = stack.adopt(new Comparison(sides, ON_DISK), (resource) => resource.close())
  await comparison.run()
  const found = comparison.report()
  if (!deps.repairs) return { tables: found, advice: [] }
  const isEqual = overallResult(found) === 'equal'
  if (verifier.repairProblem !== null) return { tables: found, advice: isEqual ? [] : [verifier.repairProblem] }
  const repair = new Repair(deps.session, sides, comparison)
  if (isEqual) {
    await repair.confirm(found)
    return { tables: found, advice: [] }
  }
  let tables = found
  for (let left = REPAIR_ATTEMPTS; left > 0 && (await repair.attempt()); left--) {
    await comparison.run()
    tables = comparison.report()
    if (overallResult(tables) !== 'different') break
  }
  await repair.confirm(tables)
  if (overallResult(tables) === 'different' && repair.advice.size === 0)
    repair.advice.add('Differences remain. Look for warnings in the log of the worker, and run the repair again.')
  const withBefore = (table: TableReport, at: number): TableReport => ({
    ...table,
    beforeRepair: (found[at] ?? table).differences,
  })
  return { tables: tables.map(withBefore), advice: [...repair.advice] }
}

async function verifySink(connector: SinkConnector, deps: VerificationDeps): Promise<Outcome> {
  const { name, properties, session } = deps
  await using stack = new AsyncDisposableStack()
  const verifier = await openVerifier(stack, deps, connector.verifier?.(createContext(connector, deps)))
  const { topics, 'topics.regex': regex } = validConfig(SINK_KEYS, properties)
  const pattern = regex === '' ? null : javaRegex(regex, 'topics.regex')
  const reads = (topic: string): boolean => pattern?.test(topic) ?? topics.includes(topic)
  const group = sinkGroupId(name, properties)
  const sides = new SinkSides(session, { verifier, conversion: createConversion(deps), group, topics, reads })
  const comparison = stack.adopt(new Comparison(sides, ON_DISK), (resource) => resource.close())
  await comparison.run()
  const tables = comparison.report()
  return { tables, advice: overallResult(tables) === 'different' ? [sinkAdvice(name)] : [] }
}

function sinkAdvice(name: string): string {
  return `A repair changes nothing in the tables of a sink. Delete surplus rows with SQL. For missing and changed rows, use insert.mode=upsert and trigger an incremental snapshot at the source. Or, if the topics still have all rows: stop the connector, empty all its tables, send DELETE /connectors/${encodeURIComponent(name)}/offsets to a worker, and resume it.`
}

/**
 * Opens a verifier, and closes it as soon as the REST client disconnects. Closing aborts the verifier's pending
 * database calls.
 */
async function openVerifier<Verifier extends { close(): Promise<void> }>(
  stack: AsyncDisposableStack,
  { session: { signal } }: VerificationDeps,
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

function createConversion({
  properties,
  workerProperties: worker,
  registries,
  session,
  log,
}: VerificationDeps): ConversionDeps {
  const deps = { log, signal: session.signal, counts: { failed: 0, skipped: 0 } }
  return conversionDeps(deps, validConfig(COMMON_KEYS, properties), { properties, worker, registries })
}

function createContext(connector: Connector, deps: VerificationDeps): SourceContext<ConfigOf<ConfigKeys>> {
  const { name, properties, offsets, session, log } = deps
  return {
    config: validConfig(connector.config, properties),
    properties,
    connector: name,
    task: 0,
    log,
    signal: session.signal,
    bufferBytes: BUFFER_BYTES,
    status: (text) => session.step(text),
    warn: (warning) => log.warn({ warning }, 'verification has a warning'),
    gauge: () => undefined,
    requestTaskConfigs: () => undefined,
    offset: (partition) => offsets.readToEnd().then(() => offsets.get(name, partition)),
    offsets: () => offsets.readToEnd().then(() => offsets.all(name)),
    // Never skip an unconvertible row, because the comparison must be complete.
    reject: (_position: unknown, error: unknown) => {
      throw error
    },
  }
}
