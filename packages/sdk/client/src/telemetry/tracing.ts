import type { argument } from '@millrace/base'
import { type ConsumedRecord, headerEntries, type ProducerHeaders } from '../records/record.ts'

/** What the client uses of `@opentelemetry/api`; pass the module itself. */
export interface OpenTelemetryApi {
  readonly context: {
    active(): unknown
    with<T>(context: unknown, run: () => T): T
  }
  readonly propagation: {
    inject(context: unknown, carrier: Record<string, string>): void
    extract(context: unknown, carrier: Record<string, string>): unknown
    fields(): string[]
  }
  readonly trace: {
    getTracer(name: string): TracerLike
    getSpanContext(context: unknown): unknown
    setSpan(context: unknown, span: SpanLike): unknown
    deleteSpan(context: unknown): unknown
  }
}

export const OPEN_TELEMETRY: argument.Kind = {
  expected: 'the module @opentelemetry/api',
  fits: (value) => typeof (value as Partial<OpenTelemetryApi> | null)?.propagation?.inject === 'function',
}

interface TracerLike {
  startSpan(name: string, options?: SpanSettings): SpanLike
}

type Attributes = Record<string, string | number | boolean>

interface SpanSettings {
  readonly kind?: number
  readonly attributes?: object
  readonly links?: { readonly context: unknown }[]
}

interface SpanLike {
  setAttribute(name: string, value: string): unknown
  setStatus(status: { readonly code: number; readonly message?: string }): unknown
  recordException(error: Error | string): void
  end(): void
}

/** `SpanKind.CONSUMER` and `SpanStatusCode.ERROR`. */
const CONSUMER = 4
const ERROR = 2

/** Propagates the trace context of a record from its producer to its handler, in the headers that OpenTelemetry's propagators define, such as `traceparent`. */
export class Tracing {
  private readonly api: OpenTelemetryApi
  private readonly clientId: string

  constructor(api: OpenTelemetryApi, clientId: string) {
    this.api = api
    this.clientId = clientId
  }

  /** The record with the active context in its headers. A record that has one already, because it is forwarded, keeps it. */
  inject<R extends { readonly headers?: ProducerHeaders }>(record: R): R {
    const { context, propagation } = this.api
    const carrier: Record<string, string> = {}
    propagation.inject(context.active(), carrier)
    const added = Object.entries(carrier)
    if (added.length === 0) return record
    const given = headerEntries(record.headers ?? {})
    if (given.some(([name]) => name in carrier)) return record
    return { ...record, headers: [...given, ...added].map(([key, value]) => ({ key, value })) }
  }

  /** Runs a handler in a span `process TOPIC`, which has a link to the context of the record. */
  async process<T>(group: string, record: ConsumedRecord, handle: () => T): Promise<Awaited<T>> {
    const { context, trace } = this.api
    const origin = this.origin(record)
    const span = trace.getTracer('@millrace/client').startSpan(`process ${record.topic}`, {
      kind: CONSUMER,
      attributes: this.attributes(group, record),
      links: origin === undefined ? [] : [{ context: origin }],
    })
    try {
      return await context.with(trace.setSpan(context.active(), span), handle)
    } catch (error) {
      const known = error instanceof Error ? error : new Error(String(error))
      span.recordException(known)
      span.setAttribute('error.type', known.name)
      span.setStatus({ code: ERROR, message: known.message })
      throw error
    } finally {
      span.end()
    }
  }

  /** The context of the span in which the record was sent. */
  private origin({ headers }: ConsumedRecord): unknown {
    const { context, propagation, trace } = this.api
    const names = propagation.fields()
    const carrier: Record<string, string> = {}
    for (const { key, value } of headers)
      if (value !== null && names.includes(key)) carrier[key] = Buffer.from(value).toString()
    return trace.getSpanContext(propagation.extract(trace.deleteSpan(context.active()), carrier))
  }

  /** The semantic conventions for messaging, and those for Kafka. */
  private attributes(group: string, { topic, partition, offset, value }: ConsumedRecord): Attributes {
    return {
      'messaging.system': 'kafka',
      'messaging.operation.name': 'process',
      'messaging.operation.type': 'process',
      'messaging.destination.name': topic,
      'messaging.destination.partition.id': `${partition}`,
      'messaging.consumer.group.name': group,
      'messaging.client.id': this.clientId,
      'messaging.kafka.offset': offset,
      ...(value === null ? { 'messaging.kafka.message.tombstone': true } : {}),
    }
  }
}
