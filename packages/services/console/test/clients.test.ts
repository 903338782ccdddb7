import { expect, it } from 'vitest'
import { buildView } from '../src/pages/clients/clients-page.ts'
import { setQuota } from '../src/pages/clients/quota-panel.ts'
import { cachedTraffic, startCounting, type Traffic, TrafficMeter, readTraffic } from '../src/pages/clients/traffic.ts'
import { requestFor, textOf } from './pages.ts'
import { snapshot } from './snapshot.ts'

/** Builds a node's metrics for the client `web-tracker` and for the aggregate of other clients. */
function metrics({ written = 0, requests = 0, seconds = 0, throttled = 0 }): string {
  return `
# HELP millrace_traffic_client_bytes_in_total Bytes.
# TYPE millrace_traffic_client_bytes_in_total counter
millrace_traffic_client_bytes_in_total{user="shop-web",client_id="web-tracker"} ${written}
# HELP millrace_traffic_client_request_seconds Time.
# TYPE millrace_traffic_client_request_seconds summary
millrace_traffic_client_request_seconds_sum{user="shop-web",client_id="web-tracker",request="produce"} ${seconds}
millrace_traffic_client_request_seconds_count{user="shop-web",client_id="web-tracker",request="produce"} ${requests}
# HELP millrace_traffic_client_throttled_seconds_total Time.
# TYPE millrace_traffic_client_throttled_seconds_total counter
millrace_traffic_client_throttled_seconds_total{user="shop-web",client_id="web-tracker"} ${throttled}
`
}

it('computes traffic from counter differences, even after a node restarts', async () => {
  let nowMs = 0
  const answers = new Map([
    [1, metrics({ written: 1_000, requests: 10, seconds: 1 })],
    [2, metrics({ written: 5_000, requests: 50, seconds: 5 })],
  ])
  const get = (node: number): Promise<string> => Promise.resolve(answers.get(node) ?? '')
  const meter = new TrafficMeter({ get }, () => nowMs)
  expect((await meter.read([1, 2])).spanMs).toBe(0)
  nowMs = 10_000
  answers.set(1, metrics({ written: 4_000, requests: 20, seconds: 2, throttled: 3 }))
  answers.set(2, metrics({ written: 700, requests: 5, seconds: 0.5 }))
  const { spanMs, clients } = await meter.read([1, 2])
  expect(spanMs).toBe(10_000)
  expect(clients).toEqual([
    expect.objectContaining({
      clientId: 'web-tracker',
      written: 3_700,
      requests: 15,
      busySeconds: 1.5,
      throttledSeconds: 3,
    }),
  ])
})

it('keeps one reading a minute, however often people look', async () => {
  let nowMs = 0
  const get = (): Promise<string> => Promise.resolve(metrics({ written: nowMs, requests: 1 }))
  const meter = new TrafficMeter({ get }, () => nowMs)
  const starts = new Set<number>()
  for (; nowMs <= 1_200_000; nowMs += 5_000) starts.add(nowMs - (await meter.read([1])).spanMs)
  expect([...starts]).toEqual(Array.from({ length: 11 }, (_, minute) => minute * 60_000))
})

it('names a node that does not answer, and shows the others', async () => {
  const get = (node: number): Promise<string> =>
    node === 1 ? Promise.resolve(metrics({ written: 9, requests: 1 })) : Promise.reject(new Error('refused'))
  const traffic = await new TrafficMeter({ get }).read([1, 2])
  expect(traffic).toMatchObject({ clients: [{ written: 9 }], silent: [{ node: 2, why: 'refused' }] })
})

it("does not report a node's lifetime counters as recent traffic if it missed the first reading", async () => {
  let [nowMs, isReached, written] = [0, false, 5e9]
  const get = (): Promise<string> =>
    isReached ? Promise.resolve(metrics({ written, requests: 9 })) : Promise.reject(new Error('refused'))
  const meter = new TrafficMeter({ get }, () => nowMs)
  await meter.read([1])
  isReached = true
  nowMs = 10_000
  expect(await meter.read([1])).toMatchObject({ spanMs: 10_000, clients: [{ written: 0 }] })
  nowMs = 20_000
  written += 700
  expect(await meter.read([1])).toMatchObject({ clients: [{ written: 700 }] })
})

it('does not let a page wait for nodes that answer slowly, and shows their counts later', async () => {
  const slow = Promise.withResolvers<string>()
  const meter = new TrafficMeter({ get: () => slow.promise })
  const first = await meter.read([1])
  expect(textOf(buildView({ traffic: first, quotas: [] }, requestFor(snapshot())))).toContain(
    'Collecting client metrics.',
  )
  slow.resolve(metrics({ written: 9, requests: 1 }))
  expect(await meter.read([1])).toMatchObject({ clients: [{ written: 9 }] })
})

it('starts sampling before the first page view', async () => {
  const closing = new AbortController()
  const get = (): Promise<string> => Promise.resolve(metrics({ written: 9, requests: 1 }))
  const cluster = { ...requestFor(snapshot()).cluster, nodes: { get } }
  void startCounting(cluster, { snapshot: snapshot() }, closing.signal)
  await expect.poll(() => cachedTraffic(cluster)?.clients).toMatchObject([{ clientId: 'web-tracker' }])
  closing.abort()
})

it('takes its second reading soon, however long the first one took', async () => {
  let nowMs = 0
  const get = (): Promise<string> => {
    nowMs += 2_000
    return Promise.resolve(metrics({}))
  }
  const meter = new TrafficMeter({ get }, () => nowMs)
  await meter.read([1])
  expect((await meter.read([1])).spanMs).toBe(2_000)
})

it('does not take nodes without endpoints for nodes without clients', async () => {
  const get = (): Promise<string> => Promise.reject(new Error('no endpoint'))
  const { cluster } = requestFor(snapshot())
  expect(await readTraffic({ ...cluster, nodes: { get, haveAny: async () => false } }, [1])).toBeNull()
  expect(await readTraffic({ ...cluster, nodes: { get } }, [1])).toMatchObject({ silent: [{ node: 1 }] })
})

const TRAFFIC: Traffic = {
  spanMs: 600_000,
  silent: [],
  clients: [
    {
      user: 'shop-web',
      clientId: 'web-tracker',
      written: 1.68e9,
      read: 0,
      requests: 6e4,
      busySeconds: 60,
      timed: 6e4,
      throttledSeconds: 0,
    },
    {
      user: 'ann',
      clientId: 'notebook-7',
      written: 0,
      read: 1.2e9,
      requests: 600,
      busySeconds: 3,
      timed: 600,
      throttledSeconds: 214,
    },
  ],
}
const QUOTAS = [{ entity: { user: 'ann' }, quotas: { consumer_byte_rate: 2e6 } }]

function read(query: Readonly<Record<string, string>> = {}, traffic: Traffic | null = TRAFFIC): string {
  return textOf(buildView({ traffic, quotas: QUOTAS }, requestFor(snapshot(), { query })))
}

it('writes a latency of three digits without an exponent', () => {
  const clients = TRAFFIC.clients.map((client) => ({ ...client, busySeconds: 0.143 * client.timed }))
  expect(read({}, { ...TRAFFIC, clients })).toContain(' 140 ms ')
})

it('shows which clients are throttled, and lists the busiest first', () => {
  const text = read()
  expect(text).toContain('notebook-7 was throttled for 3 min 34 s.')
  expect(text).toMatch(/web-tracker shop-web 2\.8 MB\/s 0 B\/s 100\/s 1 ms 0 s notebook-7 ann 0 B\/s 2 MB\/s/)
  expect(text).toContain('user ann consume rate 2 MB/s')
  expect(read({ sort: 'slowed' })).toMatch(/notebook-7 ann .*web-tracker shop-web/)
})

it('says that Kafka does not report what clients do, and still has their quotas', () => {
  const text = read({}, null)
  expect(text).toContain('This cluster does not report client metrics. The Kafka protocol does not report it.')
  expect(text).toContain('consume rate 2 MB/s')
})

it('shows the difference that a new quota makes', () => {
  expect(read({ change: 'quota', user: 'ann' })).not.toContain('Current New')
  const text = read({ change: 'quota', user: 'ann', writes: '10', 'reads-was': '2' })
  expect(text).toContain('Set a quota for user ann')
  expect(text).toMatch(/produce rate no limit 10 MB\/s consume rate 2 MB\/s no limit/)
  expect(text).toContain(
    'millrace quota set producer_byte_rate=10000000 --user ann millrace quota remove consumer_byte_rate --user ann',
  )
})

it('changes only the limits that were edited, also if the form was filled in for another user', () => {
  for (const untouched of [{}, { reads: '5', 'reads-was': '5' }])
    expect(read({ change: 'quota', user: 'ann', writes: '10', ...untouched })).toMatch(
      /Current New produce rate no limit 10 MB\/s Quotas apply/,
    )
})

it.each(['0', '-1', 'fast'])('refuses the limit %s', (writes) => {
  const text = read({ change: 'quota', user: 'ann', writes })
  expect(text).toContain('Produce rate must be more than 0.')
  expect(text).not.toContain('Current New')
})

it('shows no difference where none was typed', () => {
  const quotas = [{ entity: { user: 'ann' }, quotas: { producer_byte_rate: 1_001_000 } }]
  const query = { change: 'quota', user: 'ann', writes: '1.001' }
  expect(textOf(buildView({ traffic: null, quotas }, requestFor(snapshot(), { query })))).not.toContain('Current New')
})

it('refuses a form without a quota', async () => {
  const request = { ...requestFor(snapshot()), form: { entity: '{}', seen: 'no JSON' } }
  await expect(setQuota.make(request)).rejects.toThrow('The form has no quota.')
})
