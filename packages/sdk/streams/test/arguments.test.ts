import { createClient, json } from '@millrace/client'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { checkSettings } from '../src/run/options.ts'
import { count, streams, testDriver } from '../src/index.ts'

let warnings: string[]
beforeEach(() => {
  warnings = []
  vi.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(String(message)))
})
afterEach(() => {
  vi.restoreAllMocks()
})

/** Removes the types, for calls that only JavaScript programs can make. */
// eslint-disable-next-line typescript/no-explicit-any -- the tests need calls that the types forbid
const loose = (value: unknown) => value as any

const app = streams('names')
const orders = app.stream('orders', { value: json<{ readonly id: string }>() })
const merge = (): null => null

it.each([
  ['streams: idel has no effect: did you mean idle?', () => streams('a', loose({ idel: '1s' }))],
  ['app.stream: vaule has no effect: did you mean value?', () => app.stream('a', loose({ vaule: json() }))],
  [
    'stream.window: lates has no effect: did you mean late?',
    () => orders.window(loose({ tumbling: '1h', lates: '10m' })),
  ],
  [
    'stream.join: within.befor has no effect: did you mean before?',
    () => orders.join('near', orders, loose({ within: { befor: '1m' } }), merge),
  ],
  [
    'table.join: kinds has no effect: did you mean kind?',
    () => app.table('b').join('both', app.table('c'), loose({ kinds: 'left' }), merge),
  ],
  [
    'testDriver: partition has no effect: did you mean partitions?',
    () => testDriver(streams('b'), loose({ partition: 2 })),
  ],
])('warns: %s', (message, call) => {
  call()
  expect(warnings).toEqual([message])
})

it('warns about unknown worker options, and suggests what to use instead', async () => {
  const options = { bootstrap: ['127.0.0.1:1'], stateDir: '', signal: AbortSignal.abort() }
  await expect(app.run(options)).rejects.toThrow('stateDir must be')
  expect(warnings).toEqual(['app.run: signal has no effect: call close() of the worker.'])
  await expect(app.run(loose(undefined))).rejects.toThrow('app.run needs an object with options, not undefined')
})

const bootstrap = ['broker.invalid:9092']
const sasl = { mechanism: 'PLAIN', username: 'ada', password: 'secret' }
const client = createClient({ bootstrap })

it.each([
  [{}, 'bootstrap must be a list of addresses'],
  [{ brokers: bootstrap }, 'bootstrap must be a list of addresses'],
  [{ bootstrap, ssl: true }, 'ssl is not supported'],
  [{ bootstrap, 'security.protocol': 'SASL_SSL' }, '"security.protocol" is not supported'],
  [{ bootstrap, tsl: true }, 'tsl is not supported'],
  [{ bootstrap, sals: sasl }, 'sals is not supported'],
  [{ bootstrap, tls: 'yes' }, 'tls must be true, or an object'],
  [{ client, tls: true, sasl }, 'tls, sasl cannot be combined with client'],
  [{ client, bootstrap }, 'bootstrap cannot be combined with client'],
  [{ client: { bootstrap, sasl } }, 'client must be the result of createClient'],
])('refuses connection options that it cannot honour: %#', async (options, problem) => {
  // `stateDir` is omitted, so that `run` cannot connect even if it accepts these options.
  await expect(app.run(loose(options))).rejects.toThrow(`app.run: ${problem}`)
  expect(() => checkSettings(loose(options))).toThrow(`app.check: ${problem}`)
})

it('accepts a class instance with extra fields as the options of process', () => {
  class Numbered {
    private readonly numbers = new Map<string, number>()
    onRecord(value: { readonly id: string }): number[] {
      this.numbers.set(value.id, this.numbers.size)
      return [this.numbers.size]
    }
  }
  orders.keyBy(({ id }) => id).process('number', new Numbered())
  orders.keyBy(({ id }) => id).aggregate('count', { n: count() }, { ttl: '1d' })
  expect(warnings).toEqual([])
})

it("rejects options that are passed instead of an output's format", () => {
  expect(() => orders.to('out', loose({ value: json() }))).toThrow('the values of out is not a format')
})
