import { expect, it, vi } from 'vitest'
import type { ConsumedRecord } from '../../src/index.ts'
import type { OpenTelemetryApi } from '../../src/telemetry/open-telemetry.ts'
import { Tracing } from '../../src/telemetry/tracing.ts'

it('a propagator sees the headers that are not among its fields', () => {
  const extract = vi.fn<OpenTelemetryApi['propagation']['extract']>()
  const api = {
    context: { active: () => null },
    trace: { deleteSpan: () => null, getSpanContext: () => undefined },
    propagation: { fields: () => ['uber-trace-id'], extract },
  } as unknown as OpenTelemetryApi
  const tracing = new Tracing(api, { world: { now: () => 0 }, clientId: 'shop', processSpans: 'child', lags: () => [] })
  const headers = [
    { key: 'uberctx-tenant', value: Buffer.from('north') },
    { key: 'empty', value: null },
  ]
  tracing.hasContext({ headers } as unknown as ConsumedRecord)
  expect(extract).toHaveBeenCalledWith(null, { 'uberctx-tenant': 'north' })
})
