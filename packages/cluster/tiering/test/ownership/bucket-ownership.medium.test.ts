import { IoError, type ObjectCall, type ObjectDone } from '@millrace/base'
import { FAULTLESS_BUCKET, SimBucket } from '@millrace/sim-world'
import { expect, test, vi } from 'vitest'
import { ownerName, snapshotKey, snapshotsIn } from '../../src/index.ts'
import { decodeHeartbeat, encodeHeartbeat, heartbeatKey } from '../../src/ownership/heartbeat.ts'
import { claimKey, ownersIn } from '../../src/ownership/owners.ts'
import { LEASE_MS, scene } from './scene.ts'

const CLAIM = 'c'.repeat(22)
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 30 * Number(process.env['MILLRACE_DEPTH'] ?? 1) }, (_, at) => FIRST + at)

function failCall(key: string, done: ObjectDone<never>): ObjectCall {
  done(new IoError('EAGAIN', key, 'try again'), undefined as never)
  return { cancel: () => {} }
}

test('a wiped cluster changes nothing in the bucket of its predecessor, and says what to do', () => {
  const { time, bucket, broker } = scene()
  const old = broker()
  time.pass(LEASE_MS)
  old.store.put('snapshots/1', new Uint8Array(1), () => {})
  old.ownership.stop()
  time.pass(100)
  const before = new Map(bucket.objects)
  const { store } = broker()
  time.pass(10 * LEASE_MS)
  const errors: unknown[] = []
  const done = (error: IoError | null) => void errors.push(error?.message)
  store.put('snapshots/2', new Uint8Array(1), done)
  store.upload('snapshots/3', (give) => give(null, null), done)
  store.remove('snapshots/1', done)
  store.abortUploads('', 0, done)
  time.pass(100)
  expect(errors).toEqual(Array.from({ length: 4 }, () => expect.stringContaining('millrace restore')))
  expect(before.has('snapshots/1')).toBe(true)
  expect(bucket.objects).toEqual(before)
})

test.each(SEEDS)('a cluster is fenced if, and only if, its metadata is older than its bucket (seed %i)', (seed) => {
  const { time, bucket, generations, broker, draw } = scene(seed)
  const token = 't'.repeat(22)
  let brokers = [broker(token), broker(token), broker(token)]
  const states = () => brokers.map(({ ownership }) => ownership.state)
  const restart = (percent: number) => {
    const dying = draw.subset(brokers, percent)
    for (const { ownership } of dying) ownership.stop()
    brokers = brokers.map((member) => (dying.includes(member) ? broker(token) : member))
  }
  const act = () => {
    const { store } = draw.pick(brokers)
    const key = `${draw.pick(['topics', 'snapshots', 'points'])}/${draw.between(0, 5)}`
    if (draw.chance(30)) store.remove(key, () => {})
    else store.put(key, new Uint8Array(draw.between(1, 100)), () => {})
    time.pass(draw.between(0, LEASE_MS / 2))
  }
  const runWithFaults = (steps: number, check: () => void) => {
    const rate = () => draw.between(0, 80)
    const rates = { refusedPer1000: rate(), hangsPer1000: rate(), lostPer1000: rate(), latePer1000: rate() }
    bucket.faults = { ...FAULTLESS_BUCKET, ...rates, lateMeanUs: 400_000 }
    for (let step = 0; step < steps; step++) {
      restart(5)
      act()
      check()
    }
    bucket.heal()
    time.pass(Math.max(0, bucket.settledUs - time.monotonicUs()) / 1000 + 3 * LEASE_MS)
  }
  const backups: number[] = []
  runWithFaults(30, () => {
    backups.push(generations.get(token) ?? 0)
    expect(states()).not.toContain('outdated')
  })
  // A single change to the bucket after the backup must be enough to fence the cluster.
  const backup = draw.chance(50) ? draw.pick(backups) : (generations.get(token) ?? 0)
  act()
  time.pass(2 * LEASE_MS)
  for (const { ownership } of brokers) ownership.stop()
  time.pass(LEASE_MS)
  const before = new Map(bucket.objects)
  generations.set(token, backup)
  restart(100)
  runWithFaults(60, () => expect(states()).not.toContain('owned'))
  expect(bucket.objects).toEqual(before)
  expect(states()).toEqual(['outdated', 'outdated', 'outdated'])
  const point = `points/${ownerName({ counter: 1, token })}-000000000001-1-${'0'.repeat(16)}.point`
  bucket.objects.set(point, new Uint8Array(1))
  bucket.objects.delete(/owners\/\S+heartbeat/.exec(brokers[0]?.ownership.problem ?? '')?.[0] ?? '')
  time.pass(2 * LEASE_MS)
  expect(states()).toEqual(['outdated', 'outdated', 'outdated'])
  bucket.objects.delete(point)
  time.pass(2 * LEASE_MS)
  expect(states()).toEqual(['owned', 'owned', 'owned'])
})

test('a shutdown records the last change, so even a backup of a moment before is fenced', () => {
  const { time, generations, broker } = scene()
  const { store, ownership, token } = broker()
  time.pass(LEASE_MS)
  const backup = generations.get(token) ?? 0
  store.put('points/1', new Uint8Array(1), () => ownership.flush(() => ownership.stop()))
  time.pass(LEASE_MS)
  generations.set(token, backup)
  const restored = broker(token)
  time.pass(LEASE_MS)
  expect(restored.ownership.state).toBe('outdated')
})

test('a corrupt heartbeat grants no lease, and is not overwritten', () => {
  const { time, bucket, broker } = scene()
  const old = broker()
  time.pass(LEASE_MS)
  old.ownership.stop()
  time.pass(LEASE_MS)
  bucket.objects.set(`owners/${old.token}.heartbeat`, Buffer.from('null'))
  const { ownership } = broker(old.token)
  time.pass(3 * LEASE_MS)
  expect([ownership.state, ownership.problem]).toEqual(['unconfirmed', expect.stringContaining('is corrupt')])
})

test('the heartbeat of an earlier release delays a takeover, and its cluster goes on after an upgrade', async () => {
  const { time, bucket, claims, broker, takeover, succeeds } = scene()
  const token = 't'.repeat(22)
  claims.set(token, CLAIM)
  for (const suffix of [CLAIM, '01700000000000.2000'])
    bucket.objects.set(`owners/0000000001-${token}.${suffix}`, new Uint8Array(0))
  const startedUs = time.monotonicUs()
  expect(await succeeds(takeover('new').checkAbandoned())).toBe(true)
  expect(time.monotonicUs() - startedUs).toBeGreaterThanOrEqual(3_000_000)
  const { ownership } = broker(token)
  time.pass(LEASE_MS)
  expect(ownership.state).toBe('owned')
})

test('a cluster whose heartbeats are refused may remove objects, but not after a takeover', async () => {
  const { time, broker, takeover, succeeds } = scene()
  const { ownership, unguarded } = broker()
  time.pass(LEASE_MS)
  vi.spyOn(unguarded, 'put').mockImplementation((key, _, done) =>
    time.after(0, () => done(new IoError('EOTHER', key, 'full'))),
  )
  time.pass(2 * LEASE_MS)
  const taking = takeover('n'.repeat(22))
  expect(await succeeds(taking.checkAbandoned())).toBe(true)
  for (let ms = 0; ms < LEASE_MS && ownership.removalError('a') !== null; ms++) time.pass(1)
  expect([ownership.mayWrite, ownership.removalError('a')]).toEqual([false, null])
  expect(await succeeds(taking.claim(CLAIM))).toBe(true)
  expect(ownership.removalError('a')).not.toBeNull()
})

test('the current owner and the newest snapshot do not depend on the order of a listing', () => {
  const owners = [2, 3, 1].map((counter) => ({ counter, token: CLAIM }))
  const objects = owners
    .flatMap((owner) => [claimKey(owner, CLAIM), snapshotKey(ownerName(owner), 1, CLAIM)])
    .map((key) => ({ key, bytes: 0 }))
  expect([ownersIn(objects).at(-1)?.counter, snapshotsIn(objects).at(-1)?.owner.counter]).toEqual([3, 3])
})

test.each(SEEDS)('of several empty stores, only one is ever owned, whenever brokers die (seed %i)', (seed) => {
  const { time, bucket, newBucket, broker, draw } = scene(seed)
  const stores = [bucket, newBucket(), newBucket()]
  const start = (store: SimBucket) => ({ store, ownership: broker('t'.repeat(22), store).ownership })
  const owned = new Set<SimBucket>()
  let brokers = stores.map(start)
  for (let step = 0; step < 100; step++) {
    time.pass(draw.between(0, step))
    for (const { store, ownership } of brokers) if (ownership.mayWrite) owned.add(store)
    const dying = step < 50 ? draw.subset(brokers, 20) : []
    for (const { ownership } of dying) ownership.stop()
    brokers = brokers.map((member) => (dying.includes(member) ? start(member.store) : member))
  }
  expect(owned.size).toBe(1)
  expect(brokers.map(({ ownership }) => ownership.state).toSorted()).toEqual(['missing', 'missing', 'owned'])
})

test('a cluster that has claimed a store does not claim an empty prefix, until the operator does', () => {
  const { time, bucket, claims, broker } = scene()
  const token = 't'.repeat(22)
  claims.set(token, CLAIM)
  const { ownership } = broker(token)
  time.pass(LEASE_MS)
  expect([ownership.state, bucket.objects.size]).toEqual(['missing', 0])
  bucket.objects.set(/owners\/\S+/.exec(ownership.problem ?? '')?.[0] ?? '', new Uint8Array(0))
  time.pass(LEASE_MS)
  expect(ownership.state).toBe('owned')
})

test('in a bucket that has lost its claims, new snapshots still follow the old ones', async () => {
  const { time, claims, broker, saveSnapshot, takeover, succeeds } = scene()
  const [old, next] = [broker(), broker()]
  claims.set(old.token, CLAIM)
  saveSnapshot(3, old.token)
  time.pass(LEASE_MS)
  expect.soft(old.ownership.problem).toContain(`owners/0000000003-${old.token}`)
  await succeeds(takeover(next.token).claim(CLAIM))
  time.pass(LEASE_MS)
  expect(next.ownership.owner?.counter).toBe(4)
})

test('an interrupted restore cannot continue after another cluster was restored', async () => {
  const { bucket, saveSnapshot, takeover, succeeds } = scene()
  const [first, second] = ['a'.repeat(22), 'b'.repeat(22)] as const
  for (const token of [first, second, first, second]) expect(await succeeds(takeover(token).claim(CLAIM))).toBe(true)
  saveSnapshot(4, second)
  const before = new Map(bucket.objects)
  expect(await succeeds(takeover(first).claim(CLAIM))).toBe(false)
  expect(await succeeds(takeover(second).claim(CLAIM))).toBe(true)
  expect(bucket.objects).toEqual(before)
})

test('a late response to a heartbeat does not extend the lease', () => {
  const { time, broker } = scene()
  const { ownership, unguarded } = broker()
  time.pass(LEASE_MS)
  const put = vi.spyOn(unguarded, 'put').mockReturnValue({ cancel: () => {} })
  while (put.mock.calls.length === 0) time.pass(1)
  time.pass(0.8 * LEASE_MS)
  put.mock.calls[0]?.[2](null)
  time.pass(0.7 * LEASE_MS)
  expect(ownership.mayWrite).toBe(false)
})

test('data without an owner is not claimed', () => {
  const { time, bucket, broker } = scene()
  bucket.objects.set('topics/orders/0', new Uint8Array(1))
  const { ownership } = broker()
  time.pass(LEASE_MS)
  expect([ownership.state, bucket.objects.size]).toEqual(['foreign', 1])
})

test('a takeover sees an owner that runs, and not one that has stopped', async () => {
  const { time, broker, takeover, succeeds } = scene()
  const old = broker()
  time.pass(LEASE_MS)
  expect(await succeeds(takeover('new').checkAbandoned())).toBe(false)
  old.ownership.stop()
  time.pass(100)
  expect(await succeeds(takeover('new').checkAbandoned())).toBe(true)
})

test('a takeover does not trust the time in a heartbeat', async () => {
  const { time, broker, takeover, succeeds } = scene()
  broker()
  time.pass(LEASE_MS)
  const clock = { monotonicUs: () => time.monotonicUs(), wallMs: () => time.wallMs() + 3_600_000 }
  expect(await succeeds(takeover('new', clock).checkAbandoned())).toBe(false)
})

test.each(SEEDS)('after a takeover under faults, the old cluster never writes again (seed %i)', async (seed) => {
  const { time, bucket, broker, takeover, succeeds, draw } = scene(seed)
  const first = broker()
  const old = [first, broker(first.token), broker(first.token)]
  time.pass(LEASE_MS)
  expect(old.map(({ ownership }) => ownership.state)).toEqual(['owned', 'owned', 'owned'])
  const rate = () => draw.between(0, 100)
  bucket.faults = {
    ...FAULTLESS_BUCKET,
    refusedPer1000: rate(),
    hangsPer1000: rate(),
    lostPer1000: rate(),
    latePer1000: rate(),
    lateMeanUs: 400_000,
  }
  const next = broker()
  time.pass(draw.between(0, 3 * LEASE_MS))
  expect(next.ownership.mayWrite).toBe(false)
  // Cut some old brokers off from ownership checks, so that only the expiry of their leases stops them.
  for (const { ownership } of draw.subset(old, 60)) ownership.stop()
  const taking = takeover(next.token)
  if (draw.chance(50)) await succeeds(taking.checkAbandoned())
  old.push(broker(first.token))
  time.pass(draw.between(0, 30))
  while (!(await succeeds(taking.claim(CLAIM))));
  const returned = broker(first.token)
  for (let step = 0; step < 60; step++) {
    expect([...old, returned].some(({ ownership }) => ownership.mayWrite)).toBe(false)
    if (step === 20) bucket.heal()
    time.pass(50)
  }
  expect([returned.ownership.state, next.ownership.state]).toEqual(['superseded', 'owned'])
})

test('many busy brokers share their heartbeats, and keep their leases', () => {
  const leaseMs = 60_000
  const { time, generations, broker } = scene(0, leaseMs)
  const token = 't'.repeat(22)
  const brokers = Array.from({ length: 100 }, () => broker(token))
  const workFor = (seconds: number): void => {
    for (let step = 0; step < 10 * seconds; step++) {
      for (const { ownership } of brokers) ownership.bucketChanged()
      time.pass(100)
      expect(brokers.every(({ ownership }) => ownership.mayWrite)).toBe(true)
    }
  }
  time.pass(5 * leaseMs)
  const puts = brokers.map(({ unguarded }) => vi.spyOn(unguarded, 'put'))
  const before = generations.get(token) ?? 0
  workFor(120)
  expect(puts.flatMap(({ mock }) => mock.calls).length).toBeLessThan(60)
  expect(generations.get(token)).toBeGreaterThan(before + 4)
})

test('brokers that start together keep their leases in a store that allows one write a second for each key', () => {
  const { time, generations, broker } = scene(0, 60_000)
  const token = 't'.repeat(22)
  const brokers = Array.from({ length: 30 }, () => broker(token))
  const writtenMs = new Map<string, number>()
  for (const { unguarded } of brokers) {
    const put = unguarded.put.bind(unguarded)
    vi.spyOn(unguarded, 'put').mockImplementation((key, bytes, done) => {
      if (time.wallMs() < (writtenMs.get(key) ?? -Infinity) + 1000) return failCall(key, done)
      writtenMs.set(key, time.wallMs())
      return put(key, bytes, done)
    })
  }
  time.pass(3000)
  for (let second = 0; second < 300; second++) {
    expect(brokers.every(({ ownership }) => ownership.mayWrite)).toBe(true)
    for (const { ownership } of brokers) ownership.bucketChanged()
    time.pass(1000)
  }
  expect(generations.get(token)).toBeGreaterThan(10)
})

test('a heartbeat that was postponed before an outage does not delay the fence of a later change', () => {
  const { time, bucket, generations, broker } = scene(0, 60_000)
  const { token, ownership: first } = broker()
  time.pass(1000)
  first.stop()
  const { ownership, unguarded } = broker(token)
  time.pass(1000)
  const outage = vi.spyOn(unguarded, 'get')
  outage.mockImplementation((key, _, done) => failCall(key, done))
  time.pass(25_000)
  outage.mockRestore()
  time.pass(2000)
  ownership.bucketChanged()
  const before = generations.get(token) ?? 0
  time.pass(15_000)
  // Simulate another, idle broker that renews the heartbeat without raising the generation.
  const heartbeat = decodeHeartbeat(bucket.objects.get(heartbeatKey(token))!)!
  bucket.objects.set(heartbeatKey(token), encodeHeartbeat({ ...heartbeat, wallMs: time.wallMs() }))
  time.pass(15_000)
  expect(generations.get(token)).toBe(before + 1)
})

test('a foreign bucket is logged as an error only once the cluster has topics', () => {
  const { time, log, bucket, broker } = scene()
  const error = vi.spyOn(log, 'error')
  bucket.objects.set('topics/orders/0', new Uint8Array(1))
  const { image } = broker()
  time.pass(3000)
  expect(error).not.toHaveBeenCalled()
  image.topics.set('id', { name: 'orders' })
  time.pass(3000)
  expect(error).toHaveBeenCalledOnce()
})
