import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../cluster/runtime/src/random.ts'
import { type StateClaim, StateLedger } from '../../src/index.ts'

const BUDGET = 4_000_000
const HOUR_MS = 3_600_000

class Broker {
  usedBytes = 0
  inheritedBytes = 0
  ledger = this.open()

  restart(addedBytes: number): void {
    this.inheritedBytes = this.usedBytes += addedBytes
    this.ledger = this.open()
  }

  create(request: StateClaim, nowMs = 0): boolean {
    const isAdmitted = this.ledger.admit(request, nowMs)
    if (isAdmitted) this.usedBytes += request.bytes
    return isAdmitted
  }

  private open(): StateLedger {
    const holder = { usedBytes: () => this.usedBytes, inheritedBytes: () => this.inheritedBytes, count: () => 0 }
    return new StateLedger('groups', holder, {
      budgetBytes: () => BUDGET,
      softLimitBytes: () => 0.4 * BUDGET,
      capacityBytes: () => 2 * BUDGET,
    })
  }
}

const claim = (clientId: string, name: string, address = '10.0.0.1'): StateClaim => ({
  owner: { principal: 'User:ANONYMOUS', clientId, address },
  name,
  bytes: 1000,
})
const letters = (random: SeededRandom): string =>
  String.fromCodePoint(...Array.from({ length: 12 }, () => 103 + random.below(20)))
const hex = (random: SeededRandom): string => (2 ** 28 + random.below(2 ** 31)).toString(16)

/** Each flood, with the client ID that the report must name. The well-behaved client is `mailer` at 10.0.0.1. */
const FLOODS: readonly (readonly [string, string, (random: SeededRandom) => StateClaim])[] = [
  ['one client ID', 'checkout', (random) => claim('checkout', `cart-${hex(random)}`)],
  ["its neighbour's client ID", 'mailer', (random) => claim('mailer', hex(random))],
  ['generated client IDs', 'consumer-*', (random) => claim(`consumer-${hex(random)}`, hex(random))],
  ['names without a pattern', 'checkout', (random) => claim('checkout', letters(random))],
  ['client IDs without a pattern', '*', (random) => claim(letters(random), `cart-${hex(random)}`)],
  ['no pattern at all', '*', (random) => claim(letters(random), letters(random), '10.0.0.2')],
  ['many addresses', 'checkout', (random) => claim('checkout', hex(random), `10.0.0.${random.below(200)}`)],
]

test.each(FLOODS.flatMap((flood) => [1, 2].map((seed) => [seed, ...flood] as const)))(
  'seed %i: a flood of hours with %s spares others, also after a failover',
  (seed, name, culprit, next) => {
    const random = new SeededRandom(`${name} ${seed}`)
    const broker = new Broker()
    const failoverStep = 2000 + random.below(2000)
    let nowMs = 0
    for (let step = 0; step < 6000; step++) {
      nowMs += random.below(seed * 5000)
      if (step === failoverStep) broker.restart(random.below(broker.usedBytes))
      broker.create(next(random), nowMs)
      if (step % 300 !== 0 && step !== failoverStep) continue
      expect(broker.ledger.admit(claim('mailer', 'mail'), nowMs)).toBe(true)
      expect(broker.usedBytes).toBeLessThan(Math.max(0.65 * BUDGET, broker.inheritedBytes + 0.2 * BUDGET))
    }
    const { top, rejected } = broker.ledger.report(nowMs)
    expect(top[0]?.clientId).toBe(culprit)
    expect(rejected).toBeGreaterThan(1000)
  },
)

test('at the hard limit everybody is refused, but existing items can grow', () => {
  const broker = new Broker()
  broker.usedBytes = BUDGET
  expect(broker.create(claim('mailer', 'mail'))).toBe(false)
  expect(broker.create({ ...claim('mailer', 'mail'), isGrowth: true })).toBe(true)
  broker.restart(BUDGET)
  expect(broker.create(claim('mailer', 'other'))).toBe(false)
})

test('a heavy client that retries one name is admitted in the end', () => {
  const broker = new Broker()
  for (let at = 0; broker.create(claim('shop', `g-${at}`)); at++);
  let nowMs = 0
  while (nowMs < HOUR_MS && !broker.create(claim('shop', 'g-0'), nowMs)) nowMs += 1000
  expect(nowMs).toBeGreaterThan(0)
  expect(nowMs).toBeLessThan(HOUR_MS / 10)
})

test('the report has the rate of a flood and the time until the budget is full', () => {
  const broker = new Broker()
  broker.restart(500_000)
  expect(broker.ledger.report(0).fullInMs).toBeNull()
  for (let at = 1; at <= 1000; at++) broker.create(claim('checkout', `cart-${at}`), 100 * at)
  const { top, fullInMs } = broker.ledger.report(100_000)
  expect(top).toMatchObject([
    { clientId: 'checkout', names: 'cart-*', created: 1000, perSecond: expect.closeTo(10, 0) },
  ])
  expect(fullInMs).toBeCloseTo(250_000, -4)
})

test.each([2, 30, 500])('a heavy client that retries %i names in turn regains its allowance', (count) => {
  const broker = new Broker()
  for (let at = 0; broker.create(claim('shop', `g-${at}`)); at++);
  const { usedBytes } = broker
  for (let step = 0; step < 2000; step++) broker.create(claim('shop', `g-0${step % count}`), 1000 * step)
  expect(broker.usedBytes - usedBytes).toBeGreaterThan(5000)
})

test('a flood that retries each of its names does not regain its allowance', () => {
  const broker = new Broker()
  for (let at = 0; broker.create(claim('shop', `g-${at}`)); at++);
  const { usedBytes } = broker
  for (let step = 0; step < 15_000; step++) broker.create(claim('shop', `g-0${step >> 1}`), 500 * step)
  expect(broker.usedBytes - usedBytes).toBeLessThanOrEqual(1000)
})

test.each([
  ['cart-*', (random: SeededRandom): string => `cart-${hex(random)}`],
  ['*', letters],
])('a flood is reported as %s after a neighbour with the same client ID has made a claim', (names, draw) => {
  const broker = new Broker()
  const random = new SeededRandom('1')
  for (let at = 0; at < 100; at++) broker.create(claim('rdkafka', draw(random)))
  broker.create(claim('rdkafka', 'billing-v2'))
  expect(broker.ledger.report(0).top).toMatchObject([{ names }])
})
