// Two NestJS microservices and a client, written for kafkajs. The program prints each observation as a line of JSON. It
// must exit by itself, so it never calls `process.exit`.
import { setTimeout as sleep } from 'node:timers/promises'
import { Controller, Module, UseFilters } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import {
  ClientKafka,
  Ctx,
  EventPattern,
  KafkaRetriableException,
  MessagePattern,
  Payload,
  RpcException,
  Transport,
} from '@nestjs/microservices'
import { SpanKind, trace } from '@opentelemetry/api'
import { lastValueFrom, throwError } from 'rxjs'
import { exporter } from './tracing.mjs'

const [prefix, ...brokers] = process.argv.slice(2)
const name = (suffix) => `${prefix}.${suffix}`
const report = (check, observed) => console.log(JSON.stringify({ check, observed }))
const kafkaOptions = (group) => ({
  client: { brokers, connectionTimeout: 30_000 },
  consumer: { groupId: name(group), heartbeatInterval: 500, maxWaitTimeInMs: 200 },
  subscribe: { fromBeginning: true },
})

async function until(isReached) {
  while (!isReached()) await sleep(20)
}

/**
 * Starts a microservice. The decorators are applied by hand, as compiled TypeScript would apply them, because Node does
 * not support decorator syntax.
 */
async function startService(controller, patterns, options) {
  const { prototype } = controller
  for (const [method, pattern] of Object.entries(patterns)) {
    Payload()(prototype, method, 0)
    Ctx()(prototype, method, 1)
    pattern(prototype, method, Object.getOwnPropertyDescriptor(prototype, method))
  }
  Controller()(controller)
  // oxlint-disable-next-line typescript/no-extraneous-class -- A module of NestJS is an empty class.
  class ServiceModule {}
  Module({ controllers: [controller] })(ServiceModule)
  const service = await NestFactory.createMicroservice(ServiceModule, {
    transport: Transport.KAFKA,
    options,
    logger: ['error', 'warn'],
  })
  await service.listen()
  return service
}

const orders = []
const payments = []
const audits = []
let handlerSpanId

class OrdersController {
  created(order, context) {
    const { key, headers } = context.getMessage()
    handlerSpanId = trace.getActiveSpan()?.spanContext().spanId
    orders.push({ order, key, tenant: headers.tenant })
  }

  total({ prices }) {
    if (prices.length === 0) throw new RpcException('no prices')
    return { total: prices.reduce((sum, price) => sum + price) }
  }

  pay({ id }) {
    payments.push(id)
    if (payments.length < 3) throw new KafkaRetriableException('the bank is busy')
    return { paid: id }
  }
}

// Install a filter that rethrows errors, so that a KafkaRetriableException leads to a retry. The default filter of
// NestJS 11.2.12 turns that exception into an error reply, even with the real kafkajs.
UseFilters({ catch: (error) => throwError(() => error) })(OrdersController.prototype, 'pay', {
  value: OrdersController.prototype.pay,
})

class AuditController {
  async audit({ id, commit }, context) {
    const offset = String(Number(context.getMessage().offset) + 1)
    await context.getHeartbeat()()
    if (commit)
      await context
        .getConsumer()
        .commitOffsets([{ topic: context.getTopic(), partition: context.getPartition(), offset }])
    audits.push(id)
  }
}

async function connectClient() {
  const client = new ClientKafka(kafkaOptions('gateway'))
  for (const topic of ['total', 'pay']) client.subscribeToResponseOf(name(topic))
  await client.connect()
  return client
}

const patterns = {
  created: EventPattern(name('created')),
  total: MessagePattern(name('total')),
  pay: MessagePattern(name('pay')),
}
const service = await startService(OrdersController, patterns, kafkaOptions('orders'))
const client = await connectClient()
const emit = (topic, message) => lastValueFrom(client.emit(name(topic), message))
const request = (sender, topic, message) => lastValueFrom(sender.send(name(topic), message))

await emit('created', { key: 'ann', value: { id: 1 }, headers: { tenant: 'north' } })
await until(() => orders.length > 0)
report('events', orders)

report('request and reply', [
  await request(client, 'total', { prices: [1, 2, 3] }),
  await request(client, 'total', { prices: [] }).catch((error) => error.message),
])

report('KafkaRetriableException', { reply: await request(client, 'pay', { id: 7 }), payments })

// NestJS's own assigner gives each client a partition of the reply topic.
const clients = [client, await connectClient()]
await until(() => new Set(clients.map((each) => each.getConsumerAssignments()[name('total.reply')])).size === 2)
report(
  'replies to two clients',
  await Promise.all(clients.map((each, index) => request(each, 'total', { prices: [index, 10] }))),
)

// Only the first of three events is committed, so the service gets the other two again after its restart.
for (const id of [1, 2, 3]) await emit('audit', { key: 'ann', value: { id, commit: id === 1 } })
for (const count of [3, 5]) {
  const options = { ...kafkaOptions('audit'), run: { autoCommit: false } }
  const auditor = await startService(AuditController, { audit: EventPattern(name('audit')) }, options)
  await until(() => audits.length >= count)
  await auditor.close()
}
report('manual commits', audits)

await Promise.all([service, ...clients].map((each) => each.close()))
const spans = exporter.getFinishedSpans().filter((span) => span.name.includes(name('created')))
const [producer, consumer] = [SpanKind.PRODUCER, SpanKind.CONSUMER].map((kind) =>
  spans.find((span) => span.kind === kind),
)
report('tracer', [...new Set(exporter.getFinishedSpans().map((span) => span.instrumentationScope.name))])
report('traces', {
  spans: spans.length,
  isChild: producer !== undefined && consumer?.parentSpanContext?.spanId === producer.spanContext().spanId,
  isActiveInHandler: consumer !== undefined && handlerSpanId === consumer.spanContext().spanId,
})
