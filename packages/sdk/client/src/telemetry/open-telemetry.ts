import type { argument } from '@millrace/base'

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
    getTracer(name: string): Tracer
    getSpanContext(context: unknown): unknown
    setSpan(context: unknown, span: Span): unknown
    deleteSpan(context: unknown): unknown
  }
  readonly metrics?: { getMeter(name: string): Meter }
}

export const OPEN_TELEMETRY: argument.Validator = {
  expected: 'the module @opentelemetry/api',
  fits: (value) => typeof (value as Partial<OpenTelemetryApi> | null)?.propagation?.inject === 'function',
}

/** The instrumentation scope of all spans and metrics. */
export const SCOPE = '@millrace/client'
/** The values of `SpanKind` and `SpanStatusCode.ERROR`. */
export const SPAN_KIND = { client: 2, producer: 3, consumer: 4 } as const
export const STATUS_ERROR = 2

export type Attributes = Record<string, string | number | boolean>

export interface SpanContext {
  readonly traceId: string
  readonly spanId: string
}

interface Tracer {
  startSpan(name: string, options?: SpanOptions, context?: unknown): Span
}

interface SpanOptions {
  readonly kind?: number
  readonly attributes?: object
  readonly links?: { readonly context: unknown }[]
}

export interface Span {
  setAttribute(name: string, value: string | number): unknown
  setStatus(status: { readonly code: number; readonly message?: string }): unknown
  recordException(error: Error | string): void
  end(): void
}

export interface Meter {
  createCounter(name: string, options?: object): { add(value: number, attributes?: Attributes): void }
  createHistogram(name: string, options?: object): { record(value: number, attributes?: Attributes): void }
  createObservableGauge(name: string, options?: object): Gauge
}

export type GaugeCallback = (result: { observe(value: number, attributes?: Attributes): void }) => void

interface Gauge {
  addCallback(callback: GaugeCallback): void
  removeCallback(callback: GaugeCallback): void
}
