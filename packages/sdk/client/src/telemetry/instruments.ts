import type { Address } from '@millrace/base'
import type { ConsumerMemory, MemberLag } from './metrics.ts'
import type { Attributes, GaugeCallback, Meter } from './open-telemetry.ts'

/** The histogram buckets that OpenTelemetry's messaging conventions recommend. */
const SECONDS = {
  unit: 's',
  advice: { explicitBucketBoundaries: [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10] },
}
const MESSAGES = { unit: '{message}' }

/** What an operation applies to. */
export interface Destination {
  readonly topic: string
  readonly partition?: number | undefined
  readonly group?: string | undefined
}

/** The attributes that the span and the metrics of an operation share. */
export function operationAttributes(
  operation: 'send' | 'receive' | 'process',
  destination: Destination,
  server: Address | undefined,
): Attributes {
  const attributes = destinationAttributes(destination, server)
  attributes['messaging.operation.name'] = operation
  attributes['messaging.operation.type'] = operation
  return attributes
}

function clusterAttributes(server: Address | undefined): Attributes {
  if (server === undefined) return { 'messaging.system': 'kafka' }
  return { 'messaging.system': 'kafka', 'server.address': server.host, 'server.port': server.port }
}

function destinationAttributes({ topic, partition, group }: Destination, server: Address | undefined): Attributes {
  const attributes = clusterAttributes(server)
  attributes['messaging.destination.name'] = topic
  if (partition !== undefined) attributes['messaging.destination.partition.id'] = `${partition}`
  if (group !== undefined) attributes['messaging.consumer.group.name'] = group
  return attributes
}

/** What the gauges of a client report. */
export interface GaugeSources {
  readonly clientId: string
  /**
   * The first bootstrap address, which identifies the cluster in metrics. Using the partition leader's address instead
   * would start a new time series after each election.
   */
  readonly server?: Address | undefined
  readonly lags: () => readonly MemberLag[]
  readonly memory?: () => ConsumerMemory
}

/** The metrics of OpenTelemetry's messaging conventions, and the lag and memory of consumers. */
export class Instruments {
  readonly sent: ReturnType<Meter['createCounter']>
  readonly consumed: ReturnType<Meter['createCounter']>
  readonly operationDuration: ReturnType<Meter['createHistogram']>
  readonly processDuration: ReturnType<Meter['createHistogram']>
  /** Stops reporting the gauges. Until then the meter keeps the client in memory. */
  readonly close: () => void

  constructor(meter: Meter, { clientId, server, lags, memory }: GaugeSources) {
    this.sent = meter.createCounter('messaging.client.sent.messages', {
      ...MESSAGES,
      description: 'Records that producers tried to send.',
    })
    this.consumed = meter.createCounter('messaging.client.consumed.messages', {
      ...MESSAGES,
      description: 'Records that consumers and queue workers received.',
    })
    this.operationDuration = meter.createHistogram('messaging.client.operation.duration', {
      ...SECONDS,
      description: 'The time from sending a record to its result.',
    })
    this.processDuration = meter.createHistogram('messaging.process.duration', {
      ...SECONDS,
      description: 'The duration of a handler call.',
    })
    const client = { ...clusterAttributes(server), 'messaging.client.id': clientId }
    const gauge = (
      name: string,
      options: { unit: string; description: string },
      observe: GaugeCallback,
    ): (() => void) => {
      const created = meter.createObservableGauge(name, options)
      created.addCallback(observe)
      return () => created.removeCallback(observe)
    }
    const removers = [
      gauge(
        'millrace.consumer.lag',
        { ...MESSAGES, description: 'Records of a partition that its consumer has yet to handle.' },
        (result) => {
          for (const member of lags()) result.observe(member.lag, destinationAttributes(member, server))
        },
      ),
      gauge(
        'millrace.consumer.prefetched',
        { unit: 'By', description: 'The memory of records that consumers have fetched and not yet handled.' },
        (result) => result.observe(memory?.().prefetchedBytes ?? 0, client),
      ),
      gauge(
        'millrace.consumer.blocked_partitions',
        { unit: '{partition}', description: 'Partitions whose unfinished records have filled their memory.' },
        (result) => result.observe(memory?.().blockedPartitions ?? 0, client),
      ),
    ]
    this.close = () => {
      for (const remove of removers) remove()
    }
  }
}
