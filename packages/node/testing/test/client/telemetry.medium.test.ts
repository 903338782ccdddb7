import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { type CommitEvent, createClient, type GroupRebalanceEvent, type HandleEvent } from '@millrace/client'
import * as openTelemetry from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { InMemorySpanExporter, type ReadableSpan, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runSnippet } from '../../../../sdk/client/test/integration/snippets.ts'
import { connectTarget } from '../../../../sdk/client/test/integration/target.ts'

const { connection, client, newTopic } = await connectTarget()
const exporter = new InMemorySpanExporter()
const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] })
const { trace, context, propagation, SpanKind, SpanStatusCode } = openTelemetry
const reader = new (class extends MetricReader {
  protected async onShutdown(): Promise<void> {}
  protected async onForceFlush(): Promise<void> {}
})()

const spansNamed = (name: string): ReadableSpan[] => exporter.getFinishedSpans().filter((span) => span.name === name)
const ids = (name: string): string[] => spansNamed(name).map((span) => span.spanContext().spanId)
const parents = (name: string): unknown[] => spansNamed(name).map((span) => span.parentSpanContext?.spanId)

/** Returns a topic's recorded counts, by metric and `error.type`. */
async function measured(topic: string): Promise<Record<string, number>> {
  const counts: Record<string, number> = {}
  const { scopeMetrics } = (await reader.collect()).resourceMetrics
  for (const { descriptor, dataPoints } of scopeMetrics.flatMap((scope) => scope.metrics))
    for (const { attributes, value } of dataPoints) {
      if ((attributes['messaging.destination.name'] ?? attributes['messaging.client.id']) !== topic) continue
      expect(`${String(attributes['server.address'])}:${String(attributes['server.port'])}`).toBe(
        connection.bootstrap[0],
      )
      const name = `${descriptor.name} ${(attributes['error.type'] as string | undefined) ?? ''}`.trim()
      counts[name] = typeof value === 'number' ? value : value.count
    }
  return counts
}

beforeAll(() => {
  openTelemetry.metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }))
  trace.setGlobalTracerProvider(provider)
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
})
afterAll(async () => {
  for (const api of [trace, context, propagation, openTelemetry.metrics]) api.disable()
  await provider.shutdown()
})

test('a handler runs in a span that is a child of the send span of its record', async () => {
  const topic = await newTopic(1)
  await using traced = createClient({ ...connection, openTelemetry, clientId: 'shop' })
  const tracer = trace.getTracer('test')
  const sending = tracer.startSpan('order')
  await context.with(trace.setSpan(context.active(), sending), () => traced.producer().send({ topic, value: 'x' }))
  sending.end()
  const consumer = traced.consumer({ group: 'billing', topics: [topic] })
  let attempts = 0
  await consumer.run({ retry: { attempts: 2, delayMs: 1 } }, async () => {
    tracer.startSpan('charge').end()
    if (++attempts === 1) throw new RangeError('try again')
    void consumer.close()
  })
  const spans = exporter.getFinishedSpans()
  const processed = spans.filter(({ name }) => name === `process ${topic}`)
  expect(processed.map(({ kind, status }) => [kind, status.code])).toEqual([
    [SpanKind.CONSUMER, SpanStatusCode.ERROR],
    [SpanKind.CONSUMER, SpanStatusCode.UNSET],
  ])
  for (const [at, { links, attributes, spanContext }] of processed.entries()) {
    expect(links.map((link) => link.context.spanId)).toEqual(ids(`send ${topic}`))
    expect(attributes).toMatchObject({
      'messaging.system': 'kafka',
      'messaging.operation.name': 'process',
      'messaging.destination.name': topic,
      'messaging.destination.partition.id': '0',
      'messaging.consumer.group.name': 'billing',
      'messaging.client.id': 'shop',
      'messaging.kafka.offset': 0,
    })
    const children = spans.filter(({ name }) => name === 'charge')
    expect(children[at]?.parentSpanContext?.spanId).toBe(spanContext.call(processed[at]).spanId)
  }
  expect(processed[0]?.attributes['error.type']).toBe('RangeError')
  expect(parents(`send ${topic}`)).toEqual(ids('order'))
  expect(new Set(parents(`process ${topic}`))).toEqual(new Set(ids(`send ${topic}`)))
  expect(spansNamed(`send ${topic}`)).toMatchObject([
    { kind: SpanKind.PRODUCER, attributes: { 'messaging.operation.type': 'send', 'messaging.kafka.offset': 0 } },
  ])
})

test.each(['consumer', 'queue'])('a %s with linked spans starts new traces, and has the metrics', async (kind) => {
  const topic = await newTopic(1)
  await using traced = createClient({ ...connection, clientId: topic, openTelemetry, processSpans: 'linked' })
  const producer = traced.producer()
  await producer.send({ topic, value: 'x' })
  await expect(producer.send({ topic, value: 'x' }, { signal: abortedSoon() })).rejects.toThrow('not sent')
  const options = { group: topic, topics: [topic] }
  const worker = kind === 'queue' ? traced.queue(options) : traced.consumer(options)
  const running = worker.run(() => undefined)
  await expect
    .poll(() => measured(topic), { timeout: 60_000 })
    .toEqual({
      'messaging.client.sent.messages': 1,
      'messaging.client.sent.messages AbortError': 1,
      'messaging.client.operation.duration': 1,
      'messaging.client.operation.duration AbortError': 1,
      'messaging.client.consumed.messages': 1,
      'messaging.process.duration': 1,
      'millrace.consumer.prefetched': 0,
      'millrace.consumer.blocked_partitions': 0,
      ...(kind === 'consumer' && { 'millrace.consumer.lag': 0 }),
    })
  await Promise.all([worker.close(), running])
  expect(parents(`process ${topic}`)).toEqual([undefined])
  expect(spansNamed(`process ${topic}`)[0]?.links).toMatchObject([{ context: { spanId: ids(`send ${topic}`)[0] } }])
})

function abortedSoon(): AbortSignal {
  const controller = new AbortController()
  queueMicrotask(() => controller.abort())
  return controller.signal
}

test('a batch in a transaction links to its records, and client.trace continues the trace of each', async () => {
  const topic = await newTopic(1)
  await using traced = createClient({ ...connection, openTelemetry })
  await traced.producer().sendAll(['a', 'b'].map((value) => ({ topic, value })))
  const consumer = traced.consumer({ group: topic, topics: [topic] })
  await consumer.runInTransactions(traced.producer({ transactionalId: topic }), (records) => {
    for (const record of records) expect(traced.trace(record, () => traced.trace(record, () => 7))).toBe(7)
    void consumer.close()
  })
  expect(parents(`process ${topic}`)).toEqual([...ids(`send ${topic}`), undefined])
  expect(spansNamed(`process ${topic}`).at(-1)).toMatchObject({
    attributes: { 'messaging.batch.message_count': 2 },
    links: ids(`send ${topic}`).map((spanId) => ({ context: { spanId } })),
  })
})

test('the loop of the manual continues the trace of its record', async () => {
  const [topic, invoices] = [await newTopic(1), await newTopic(1)]
  await using traced = createClient({ ...connection, openTelemetry })
  const producer = traced.producer()
  await producer.send({ topic, value: 'x' })
  const scope = { client: traced, producer, consumer: traced.consumer({ assign: [{ topic }], until: 'end' }) }
  await runSnippet('develop/opentelemetry', 'Trace loops and batches', { scope, texts: { invoices } })
  expect(parents(`process ${topic}`)).toEqual([ids(`send ${topic}`)[0]])
  expect(parents(`send ${invoices}`)).toEqual(ids(`process ${topic}`))
})

test('the channels report what a member does, and the metrics count it', async () => {
  const topic = await newTopic(2)
  const group = `${topic}-group`
  const handled: HandleEvent[] = []
  const rebalances: GroupRebalanceEvent[] = []
  const commits: CommitEvent[] = []
  const listeners = {
    'millrace:client:handle': (event: unknown) => void handled.push(event as HandleEvent),
    'millrace:client:rebalance': (event: unknown) => void rebalances.push(event as GroupRebalanceEvent),
    'millrace:client:commit': (event: unknown) => void commits.push(event as CommitEvent),
  }
  for (const [name, listener] of Object.entries(listeners)) subscribe(name, listener)
  await using own = createClient(connection)
  await own.producer().sendAll([0, 1, 1].map((partition) => ({ topic, partition, value: 'x' })))
  expect(own.metrics()).toMatchObject({ recordsProduced: 3, produceErrors: 0, bufferedBytes: 0 })
  const consumer = own.consumer({ group, topics: [topic], commitIntervalMs: 50 })
  const running = consumer.run(() => undefined)
  await expect.poll(() => own.metrics()).toMatchObject({ recordsRead: 3, recordsHandled: 3, handlerErrors: 0 })
  const lags = (): object =>
    Object.fromEntries(own.metrics().lag.map(({ partition, end, lag }) => [partition, { end, lag }]))
  await expect.poll(lags).toEqual({ 0: { end: 1, lag: 0 }, 1: { end: 2, lag: 0 } })
  expect(await consumer.lag()).toHaveLength(2)
  await expect.poll(() => commits.length).toBeGreaterThan(0)
  const [member] = (await client.admin.groups.describe([group]))[0]?.members ?? []
  const fetches = own.metrics().requests.find(({ api }) => api === 'Fetch')
  expect(fetches?.buckets.at(-1)).toEqual({ le: Number.POSITIVE_INFINITY, count: fetches?.count })
  await consumer.close()
  await running
  for (const [name, listener] of Object.entries(listeners)) unsubscribe(name, listener)
  const positions = handled.map(({ partition, offset, error }) => `${partition}/${offset} ${String(error)}`)
  expect(new Set(positions)).toEqual(new Set(['0/0 null', '1/0 null', '1/1 null']))
  expect(rebalances.flatMap(({ assigned }) => assigned)).toHaveLength(2)
  expect(rebalances[0]).toMatchObject({ group, reason: 'rebalance', memberId: member?.memberId })
  expect(rebalances[0]?.generation).toBeGreaterThan(0)
  expect(own.metrics()).toMatchObject({ commitErrors: 0, rebalances: rebalances.length })
})

test('the example of the manual reads the metrics and listens to a channel', async () => {
  const channels: string[] = []
  const scope = { client, subscribe: (name: string) => channels.push(name) }
  const results = ['recordsHandled', 'handlerErrors', 'lag']
  const metrics = await runSnippet('reference/client', 'Metrics', { scope, results })
  expect(metrics).toEqual({ recordsHandled: 0, handlerErrors: 0, lag: [] })
  expect(channels).toEqual(['millrace:client:rebalance'])
})
