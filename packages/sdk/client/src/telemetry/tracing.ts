import { argument } from '@millrace/base'
import { KafkaError } from '../errors.ts'
import {
  type ConsumedRecord,
  headerEntries,
  isData,
  type ProducerHeaders,
  type ProducerRecord,
  type SentRecord,
} from '../records/record.ts'
import { describeThrown } from '../thrown.ts'
import type { ClientWorld } from '../world.ts'
import { type Destination, type GaugeSources, Instruments, operationAttributes } from './instruments.ts'
import {
  type Attributes,
  type OpenTelemetryApi,
  SCOPE,
  type Span,
  SPAN_KIND,
  type SpanContext,
  STATUS_ERROR,
} from './open-telemetry.ts'

/** Options of `client.trace`. */
export interface TraceOptions {
  /** The consumer group, for the attributes of the span. */
  readonly group?: string
  /** If true, only records with a trace context get a span. Default false. */
  readonly requireParent?: boolean
}

export const TRACE_OPTIONS = argument.objectOf<TraceOptions>('an options object', {
  group: argument.optional(argument.text),
  requireParent: argument.optional(argument.flag),
})

interface TracingOptions extends GaugeSources {
  readonly world: Pick<ClientWorld, 'now'>
  readonly processSpans: 'child' | 'linked'
}

/** Receives the result of a record. */
interface SendListener {
  sent(index: number, record: SentRecord): void
  failed(index: number, error: Error): void
}

type AnyRecord = ConsumedRecord<unknown, unknown>

/** The trace context and baggage from a record's headers, and the span that they refer to. */
interface Origin {
  readonly context: unknown
  readonly span: SpanContext | undefined
}

/**
 * Emits spans and metrics that follow OpenTelemetry's messaging conventions. A record's trace context comes from its
 * first `send` span, and is kept when the record passes through streams or a dead letter topic.
 */
export class Tracing {
  private readonly api: OpenTelemetryApi
  private readonly options: TracingOptions
  /**
   * The ID of each record's latest `process` span, keyed by the record's headers array. Spans that cover several
   * records are not stored.
   */
  private readonly ownSpans = new WeakMap<AnyRecord['headers'], string>()
  private created: Instruments | undefined
  private isClosed = false

  constructor(api: OpenTelemetryApi, options: TracingOptions) {
    this.api = api
    this.options = options
  }

  /**
   * Starts the span `send TOPIC`. Returns the record to send, and a listener that ends the span. If `injects` is false,
   * a span is created only for a record that already has a trace context.
   */
  send<K, V>(
    record: ProducerRecord<K, V>,
    listener: SendListener,
    { injects }: { readonly injects: boolean },
  ): readonly [ProducerRecord<K, V>, SendListener] {
    const { context, trace } = this.api
    const origin = this.extract(record.headers ?? [])
    if (origin.span === undefined && !injects) return [record, this.observeSend(record, null, listener)]
    const active = this.activeSpan()
    const isInTrace = origin.span === undefined || origin.span.traceId === active?.traceId
    const options = {
      // The conventions reserve PRODUCER for the span whose context the record carries.
      kind: origin.span === undefined ? SPAN_KIND.producer : SPAN_KIND.client,
      attributes: this.spanAttributes(operationAttributes('send', record, this.options.server), record),
      links: toLinks([origin.span, isInTrace ? undefined : active]),
    }
    const parent = isInTrace ? context.active() : origin.context
    const span = trace.getTracer(SCOPE).startSpan(`send ${record.topic}`, options, parent)
    const traced = origin.span === undefined ? this.inject(record, trace.setSpan(parent, span)) : record
    return [traced, this.observeSend(record, span, listener)]
  }

  /** Counts fetched records. */
  received(destination: Destination, count: number): void {
    this.instruments?.consumed.add(count, operationAttributes('receive', destination, this.options.server))
  }

  /**
   * Runs a handler in the span `process TOPIC`, which ends when the handler returns or its promise settles. If
   * `handled` is a batch, all its records must be from one partition.
   */
  process<T>(group: string | undefined, handled: AnyRecord | readonly AnyRecord[], handle: () => T): T {
    const records = 'topic' in handled ? [handled] : handled
    const [first] = records
    if (first === undefined || (records.length === 1 && this.isProcessing(first))) return handle()
    const { world } = this.options
    const attributes = operationAttributes(
      'process',
      { topic: first.topic, partition: first.partition, group },
      this.options.server,
    )
    const { span, context } = this.startProcess(records, attributes)
    const startMs = world.now()
    return whenSettled(
      () => this.api.context.with(context, handle),
      (failure) => {
        if (failure !== null) attributes['error.type'] = recordError(span, failure.error)
        this.instruments?.processDuration.record((world.now() - startMs) / 1_000, attributes)
        span.end()
      },
    )
  }

  hasContext({ headers }: AnyRecord): boolean {
    return headers.length > 0 && this.extract(headers).span !== undefined
  }

  close(): void {
    this.isClosed = true
    this.created?.close()
  }

  /** Created lazily, because a meter created before the OpenTelemetry SDK starts never records anything. */
  private get instruments(): Instruments | undefined {
    const { metrics } = this.api
    if (metrics !== undefined && !this.isClosed) this.created ??= new Instruments(metrics.getMeter(SCOPE), this.options)
    return this.created
  }

  private observeSend({ topic, partition }: Destination, span: Span | null, listener: SendListener): SendListener {
    const { world } = this.options
    const startMs = world.now()
    const end = (attributes: Attributes): void => {
      this.instruments?.sent.add(1, attributes)
      this.instruments?.operationDuration.record((world.now() - startMs) / 1_000, attributes)
      span?.end()
    }
    return {
      sent: (index, sent) => {
        span?.setAttribute('messaging.destination.partition.id', `${sent.partition}`)
        if (sent.offset >= 0) span?.setAttribute('messaging.kafka.offset', sent.offset)
        end(operationAttributes('send', sent, this.options.server))
        listener.sent(index, sent)
      },
      failed: (index, error) => {
        end({
          ...operationAttributes('send', { topic, partition }, this.options.server),
          'error.type': recordError(span, error),
        })
        listener.failed(index, error)
      },
    }
  }

  /** Starts a `process` span. A span has only one parent, so a batch from several traces uses links instead. */
  private startProcess(records: readonly AnyRecord[], shared: Attributes): { span: Span; context: unknown } {
    const { context, trace } = this.api
    const origins = records.map(({ headers }) => this.extract(headers))
    const [first, origin] = [records[0] as AnyRecord, origins[0] as Origin]
    const isChild =
      this.options.processSpans === 'child' &&
      origins.every(({ span }) => span !== undefined && span.traceId === origin.span?.traceId)
    const attributes =
      records.length === 1
        ? this.spanAttributes({ ...shared, 'messaging.kafka.offset': first.offset }, first)
        : this.spanAttributes({ ...shared, 'messaging.batch.message_count': records.length }, null)
    const links = toLinks([...origins.map(({ span }) => span), isChild ? this.activeSpan() : undefined])
    const parent = isChild ? origin.context : context.active()
    const options = { kind: SPAN_KIND.consumer, attributes, links }
    const span = trace.getTracer(SCOPE).startSpan(`process ${first.topic}`, options, parent)
    const inner = trace.setSpan(parent, span)
    // Remember the record's span for `isProcessing`. The key is the headers array, because decoding creates a new
    // record object but keeps that array. Skip records without headers, which all share one empty array.
    if (records.length === 1 && first.headers.length > 0)
      this.ownSpans.set(first.headers, (trace.getSpanContext(inner) as SpanContext).spanId)
    return { span, context: inner }
  }

  /** Whether the caller already runs in the record's own span. */
  private isProcessing({ headers }: AnyRecord): boolean {
    const own = this.ownSpans.get(headers)
    return own !== undefined && own === this.activeSpan()?.spanId
  }

  private activeSpan(): SpanContext | undefined {
    return this.api.trace.getSpanContext(this.api.context.active()) as SpanContext | undefined
  }

  private spanAttributes(attributes: Attributes, record: { readonly value: unknown } | null): Attributes {
    attributes['messaging.client.id'] = this.options.clientId
    if (record?.value === null) attributes['messaging.kafka.message.tombstone'] = true
    return attributes
  }

  private extract(headers: ProducerHeaders): Origin {
    const { context, propagation, trace } = this.api
    // Pass all headers, because a propagator may read more than the fixed names in its `fields()`.
    const carrier: Record<string, string> = {}
    for (const [name, value] of headerEntries(headers))
      if (isData(value)) carrier[name] = typeof value === 'string' ? value : Buffer.from(value).toString()
    const extracted = propagation.extract(trace.deleteSpan(context.active()), carrier)
    return { context: extracted, span: trace.getSpanContext(extracted) as SpanContext | undefined }
  }

  /** Adds the trace context headers to a record, without replacing any header that the application has set. */
  private inject<K, V>(record: ProducerRecord<K, V>, context: unknown): ProducerRecord<K, V> {
    const carrier: Record<string, string> = {}
    this.api.propagation.inject(context, carrier)
    const given = headerEntries(record.headers ?? [])
    const added = Object.entries(carrier).filter(([name]) => !given.some(([key]) => key === name))
    if (added.length === 0) return record
    return { ...record, headers: [...given, ...added].map(([key, value]) => ({ key, value })) }
  }
}

function toLinks(spans: readonly (SpanContext | undefined)[]): { readonly context: SpanContext }[] {
  return spans.flatMap((context) => (context === undefined ? [] : [{ context }]))
}

/** Records an error on a span, and returns the value for the `error.type` attribute. */
function recordError(span: Span | null, error: unknown): string {
  const text = describeThrown(error)
  const type = error instanceof KafkaError ? error.codeName : error instanceof Error ? text.name : '_OTHER'
  span?.recordException(text)
  span?.setAttribute('error.type', type)
  span?.setStatus({ code: STATUS_ERROR, message: text.message })
  return type
}

/** Calls `end` when `run` has finished. A synchronous function stays synchronous. */
function whenSettled<T>(run: () => T, end: (failure: { readonly error: unknown } | null) => void): T {
  const succeed = (value: T): T => {
    end(null)
    return value
  }
  const fail = (error: unknown): never => {
    end({ error })
    throw error
  }
  let result: T
  try {
    result = run()
  } catch (error) {
    return fail(error)
  }
  const isAsync = typeof (result as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'
  return isAsync ? (Promise.resolve(result).then(succeed, fail) as T) : succeed(result)
}
