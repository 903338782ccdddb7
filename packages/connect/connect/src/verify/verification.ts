import { namedCommand } from '@millrace/base'
import type { Logger } from '@millrace/base'
import type { Connector, Properties, SinkConnector, SourceConnector, SourceContext } from '../connector.ts'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { SourcePosition } from '../record.ts'
import { sinkGroupId } from '../settings/client-options.ts'
import { COMMON_KEYS, SINK_KEYS } from '../settings/common-keys.ts'
import { validConfig } from '../settings/config-values.ts'
import type { Registries } from '../converters/registry-connection.ts'
import type { OffsetStore } from '../state/offset-store.ts'
import { type ConversionDeps, conversionDeps } from '../tasks/conversion-deps.ts'
import { javaRegex } from '../transforms/java-regex.ts'
import { Comparison } from './comparison.ts'
import { overallResult, type VerifyReport } from './report.ts'
import { SinkSides } from './sink-sides.ts'
import { type SourceDeps, SourceSides } from './source-sides.ts'
import { ON_DISK } from './spill.ts'
import { requestedTables } from './table-comparison.ts'
import { Topics, type TopicsDeps } from './topics.ts'

export interface VerificationDeps extends TopicsDeps {
  readonly name: string
  /** The connector's configuration, with secret references resolved. */
  readonly properties: Properties
  readonly workerProperties: Properties
  readonly registries: Registries
  readonly offsets: OffsetStore
  readonly foreignTopics: SourceDeps['foreignTopics']
  readonly log: Logger
  readonly repairs: boolean
}

type Outcome = Pick<VerifyReport, 'tables' | 'advice'>

const BUFFER_BYTES = 32 << 20

/** Compares the topics of a connector with its tables. Rejects if it cannot start or continue. */
export async function verify(connector: Connector, deps: VerificationDeps): Promise<VerifyReport> {
  const { kind } = connector
  const { tables, advice } = await (kind === 'source' ? verifySource(connector, deps) : verifySink(connector, deps))
  const none = tables.length === 0 ? [`Nothing was compared: the connector has no ${NOTHING_OF[kind]}.`] : []
  return { connector: deps.name, kind, result: overallResult(tables), tables, advice: [...advice, ...none] }
}

const NOTHING_OF = { source: 'tables', sink: 'records in its topics' } as const

async function verifySource(connector: SourceConnector, deps: VerificationDeps): Promise<Outcome> {
  const { session, foreignTopics } = deps
  await using stack = new AsyncDisposableStack()
  const verifier = await session.open(stack, connector.verifier?.(createContext(connector, deps)))
  const openTopics: SourceDeps['openTopics'] = (named) => Topics.of(deps, named)
  const sides = await SourceSides.of(session, {
    verifier,
    conversion: createConversion(deps),
    foreignTopics,
    openTopics,
  })
  const comparison = stack.adopt(new Comparison(sides, ON_DISK), (resource) => resource.close())
  await comparison.run()
  const found = comparison.report()
  const stale = found.filter(
    (report) => overallResult([report]) !== 'equal' && sides.tableProblem(report.table) === null,
  )
  if (!deps.repairs || stale.length === 0) return { tables: found, advice: [] }
  const names = stale.map(({ table }) => table)
  const request = verifier.repairRequest?.(await requestedTables(comparison, names))
  if (request === undefined) return { tables: found, advice: ['Nothing was repaired: the connector cannot do that.'] }
  const stall = await requestRepair(request, deps)
  if (stall === null) await comparison.run()
  const tables = comparison.report().map((table, at) => ({ ...table, beforeRepair: (found[at] ?? table).differences }))
  if (stall !== null)
    return { tables, advice: [`The repair is not complete, because ${stall}. It continues when the task runs.`] }
  const advice = `Differences remain. The status of the task says why: ${namedCommand('connector status', deps.name)}`
  return { tables, advice: overallResult(tables) === 'different' ? [advice] : [] }
}

/** Asks the task for a repair, which may run on another worker. Resolves with the reason if it has not finished. */
async function requestRepair(
  request: SourcePosition,
  { name, offsets, session }: VerificationDeps,
): Promise<string | null> {
  await offsets.topic.write(offsets.toRecords(name, [request]))
  return session.awaitRepair(async () => {
    const offset = offsets.get(name, request.sourcePartition)
    return offset && String(offset['progress'] ?? 'the task has not begun the repair')
  })
}

async function verifySink(connector: SinkConnector, deps: VerificationDeps): Promise<Outcome> {
  const { name, properties, session } = deps
  await using stack = new AsyncDisposableStack()
  const verifier = await session.open(stack, connector.verifier?.(createContext(connector, deps)))
  const { topics, 'topics.regex': regex } = validConfig(SINK_KEYS, properties)
  const pattern = regex === '' ? null : javaRegex(regex, 'topics.regex')
  const reads = (topic: string): boolean => pattern?.test(topic) ?? topics.includes(topic)
  const group = sinkGroupId(name, properties)
  const sides = new SinkSides(session, {
    clients: deps.clients,
    verifier,
    conversion: createConversion(deps),
    group,
    topics,
    reads,
  })
  const comparison = stack.adopt(new Comparison(sides, ON_DISK), (resource) => resource.close())
  await comparison.run()
  const tables = comparison.report()
  return { tables, advice: overallResult(tables) === 'different' ? [sinkAdvice(name)] : [] }
}

function sinkAdvice(name: string): string {
  return `A repair changes nothing in the tables of a sink. Delete surplus rows with SQL. For missing and changed rows, use insert.mode=upsert and trigger an incremental snapshot at the source. Or, if the topics still have all rows: stop the connector, empty all its tables, send DELETE /connectors/${encodeURIComponent(name)}/offsets to a worker, and resume it.`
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
    compare: () => Promise.reject(new Error('Only a task can compare its tables.')),
    // Never skip an unconvertible row, because the comparison must be complete.
    reject: (_position: unknown, error: unknown) => {
      throw error
    },
  }
}
