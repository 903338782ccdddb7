// Falls back to the native client's spans when no tracing library has instrumented this package. Those libraries hook
// into `require`, so they miss a package that is loaded with `import()`, bundled, or installed under a pnpm alias.
//
// A bundle cannot load `@opentelemetry/api`, so the SDK is read from the global registry that all 1.x copies of that
// package share.
import type { OpenTelemetryApi } from '@millrace/client'

const REGISTRY = Symbol.for('opentelemetry.js.api.1')
const SPAN = Symbol.for('OpenTelemetry Context Key SPAN')

type Carrier = Record<string, string>

const CARRIER_ACCESS = {
  keys: (carrier: Carrier) => Object.keys(carrier),
  get: (carrier: Carrier, key: string) => carrier[key],
  set: (carrier: Carrier, key: string, value: string) => void (carrier[key] = value),
}

interface Context {
  getValue(key: symbol): { spanContext(): unknown } | undefined
  setValue(key: symbol, value: unknown): Context
  deleteValue(key: symbol): Context
}

interface Registry {
  readonly trace?: Pick<OpenTelemetryApi['trace'], 'getTracer'>
  readonly context?: OpenTelemetryApi['context']
  readonly metrics?: OpenTelemetryApi['metrics']
  readonly propagation?: {
    inject(context: unknown, carrier: Carrier, access: typeof CARRIER_ACCESS): void
    extract(context: unknown, carrier: Carrier, access: typeof CARRIER_ACCESS): unknown
    fields(): string[]
  }
}

/** The API for the client's own spans; null if the application does not trace Kafka. */
export function fallbackTracing(configured: OpenTelemetryApi | false | undefined): OpenTelemetryApi | null {
  if (configured !== undefined) return configured || null
  const isEnabled = listsKafka('OTEL_NODE_ENABLED_INSTRUMENTATIONS') ?? true
  return isEnabled && listsKafka('OTEL_NODE_DISABLED_INSTRUMENTATIONS') !== true ? registeredApi() : null
}

function listsKafka(variable: string): boolean | undefined {
  const list = process.env[variable]
  return list ? list.split(',').some((name) => name.trim() === 'kafkajs') : undefined
}

function registeredApi(): OpenTelemetryApi | null {
  const { trace, context, propagation, metrics } = (Reflect.get(globalThis, REGISTRY) ?? {}) as Registry
  if (trace === undefined || context === undefined) return null
  return {
    context,
    ...(metrics && { metrics }),
    propagation: {
      inject: (from, carrier) => propagation?.inject(from, carrier, CARRIER_ACCESS),
      extract: (into, carrier) => propagation?.extract(into, carrier, CARRIER_ACCESS) ?? into,
      fields: () => propagation?.fields() ?? [],
    },
    trace: {
      getTracer: (name) => trace.getTracer(name),
      getSpanContext: (from: Context) => from.getValue(SPAN)?.spanContext(),
      setSpan: (into: Context, span) => into.setValue(SPAN, span),
      deleteSpan: (from: Context) => from.deleteValue(SPAN),
    },
  }
}
