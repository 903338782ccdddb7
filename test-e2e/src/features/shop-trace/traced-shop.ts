// Runs the shop's unmodified services in this process, against a test cluster. Only PostgreSQL and its connectors are
// replaced with stand-ins.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { context, propagation, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { InMemorySpanExporter, type ReadableSpan, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import { Pool } from 'pg'
import { TOPICS } from '../../../../examples/shop/src/layout.ts'
import { sendBack } from '../../../../examples/shop/src/services/support.ts'

const SERVICES = ['billing', 'emails', 'revenue', 'checkout']
const UNTIL_DEAD_LETTER = ['checkout', 'send invoices', 'send revenue', 'send emails.dead']
const TIMEOUT_MS = 240_000
const PROPERTIES = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}

type Trace = readonly ReadableSpan[]

/**
 * Runs the shop, and returns the trace of an order whose e-mail became a dead letter and was then redriven. Call it
 * only once per process.
 */
export async function traceOrder(): Promise<Trace> {
  const exporter = new InMemorySpanExporter()
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }))
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  const directory = mkdtempSync(join(tmpdir(), 'millrace-shop-trace-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  const topics = Object.fromEntries(TOPICS.map(({ name }) => [name, { partitions: 1 }]))
  await using cluster = await createTestCluster({ nodes: 1, registry: true, properties: PROPERTIES, topics })
  const file = prepareEnvironment(cluster, directory)
  const ended = SERVICES.map((name) => import(`../../../../examples/shop/src/services/${name}.ts`))

  await findTrace(exporter, (spans) => has(spans, 'process emails') && has(spans, 'send revenue'))
  // Ignore the earlier orders, whose traces include the services' startup.
  const early = new Set(exporter.getFinishedSpans())
  const isDeadLettered = (spans: Trace): boolean =>
    !spans.some((span) => early.has(span)) && UNTIL_DEAD_LETTER.every((name) => has(spans, name))
  await findTrace(exporter, isDeadLettered)
  await sendBack(file)
  const found = await findTrace(exporter, (spans) => isDeadLettered(spans) && has(spans, 'process emails'))
  process.emit('SIGTERM', 'SIGTERM')
  // Ignore errors: the services share one client here, and the first to stop closes it.
  await Promise.allSettled(ended)
  return found
}

/** Sets up the services' environment, and returns the path of their properties file. */
function prepareEnvironment(cluster: TestCluster, directory: string): string {
  const file = join(directory, 'shop.properties')
  writeFileSync(file, `bootstrap.servers=${cluster.bootstrap.join()}\nschema.registry.url=${cluster.registry}\n`)
  process.argv[2] = file
  const directories = { LEDGER_DIRECTORY: directory, STATE_DIRECTORY: join(directory, 'state') }
  Object.assign(process.env, { ...directories, DATABASE_URL: '', ORDERS_PER_SECOND: '20' })
  const producer = cluster.client.producer()
  const query = (_insert: string, [id, email, country]: readonly string[]): Promise<unknown> =>
    producer.send({ topic: 'customers', value: JSON.stringify({ id, email, country }) })
  Object.assign(Pool.prototype, { query })
  return file
}

function has(spans: Trace, name: string): boolean {
  return spans.some((span) => span.name === name && span.status.code !== SpanStatusCode.ERROR)
}

async function findTrace(exporter: InMemorySpanExporter, matches: (spans: Trace) => boolean): Promise<Trace> {
  for (const deadline = performance.now() + TIMEOUT_MS; performance.now() < deadline; await sleep(50)) {
    const traces = Map.groupBy(exporter.getFinishedSpans(), (span) => span.spanContext().traceId)
    const found = [...traces.values()].find(matches)
    if (found !== undefined) return found
  }
  const names = new Set(exporter.getFinishedSpans().map(({ name }) => name))
  throw new Error(`No trace has all the expected spans. These were exported: ${[...names].join(', ')}`)
}
