import type { ClusterSnapshot } from '@millrace/diagnostics'
import { expect, test } from 'vitest'
import type { Newest } from '../../src/pages/overview/newest.ts'
import { buildView } from '../../src/pages/overview/overview-page.ts'
import type { PageRequest } from '../../src/pages/page.ts'
import { visibleTo } from '../../src/visitors/visible.ts'
import { shop } from '../shop.ts'
import { broker, finding, group, NO_HISTORY, NOW_MS, series, snapshot, topic } from '../snapshot.ts'
import { requestFor, textOf } from '../pages.ts'

const NOTHING_NEW: Newest = { changes: { changes: [], hasEarlier: false, unreadable: 0 }, traffic: 'unknown' }

function shown(of: ClusterSnapshot, change: Partial<PageRequest> = {}): string {
  return buildView(NOTHING_NEW, requestFor(of, change)).main.text
}

function read(of: ClusterSnapshot, change: Partial<PageRequest> = {}): string {
  return textOf(buildView(NOTHING_NEW, requestFor(of, change)))
}

test('the worst finding is the heading, with its fix and a link', () => {
  const page = shown(shop(10))
  expect(page).toContain('<h1>The disk of broker 3 will be full on Thursday at about 03:00.</h1>')
  expect(page).toContain('Lower retention.ms or retention.bytes of large topics.')
  expect(page).toContain('href="/brokers/3">View disk')
})

test('without findings, the overview reports a healthy cluster with its totals', () => {
  const text = read(snapshot({ topics: [topic('orders')], groups: [group('billing')] }))
  expect(text).toMatch(/^Healthy: 3 brokers, 1 topic, 1 group\./)
  expect(text).not.toContain('Other findings')
  expect(text).toContain('All groups are less than 10 s behind.')
})

test('a finding names its topic as a link, also if another topic has a name that begins like it', () => {
  const findings = [
    finding({}),
    finding({
      message: 'orders-old is fine, but orders is <not>.',
      subject: { type: 'topic', name: 'orders', partition: 9, offset: 7 },
    }),
  ]
  const page = shown(snapshot({ findings }))
  expect(page).toContain('orders-old is fine, but <a href="/topics/orders?open=9%3A7">orders</a> is &lt;not&gt;.')
  expect(page).toContain('View record')
})

test('the overview of a large cluster lists only the brokers that need attention', () => {
  const brokers = Array.from({ length: 40 }, (_, at) => broker(at, at === 33 ? { isRunning: false } : {}))
  const page = shown(snapshot({ brokers }))
  expect(page.match(/href="\/brokers\/\d+"/g)).toEqual([33, 0, 1, 2, 3].map((id) => `href="/brokers/${id}"`))
  expect(page).toContain('All 40 brokers')
})

test('a disk that fills up is drawn until it is full', () => {
  const brokers = [broker(3, { usedBytes: 900e9, growthBytesPerHour: 10e9, fullAtMs: NOW_MS + 10 * 3_600_000 })]
  const page = shown(snapshot({ brokers }), { history: { ...NO_HISTORY, diskUsage: () => series(890e9, 900e9) } })
  expect(page).toContain('aria-label="Disk usage: broker 3 full Thu 00:32"')
  // The disk is full in ten hours. The chart starts an hour ago and spans 25 hours, so x is 11/25 of the width.
  expect(page).toMatch(/class="e dash"\s+d="M\S+ \S+L440 0"/)
})

test('a note replaces the chart for data that the cluster does not report', () => {
  const none = { startMs: NOW_MS, stepMs: 10_000, values: [] }
  const brokers = [broker(1, { usedBytes: null, totalBytes: null, growthBytesPerHour: null, writtenPerSecond: null })]
  const text = read(snapshot({ brokers }), { history: { ...NO_HISTORY, written: none, read: none } })
  expect(text).toContain('This cluster has not reported any throughput yet.')
  expect(text).toContain('This cluster does not report disk usage.')
})

test('users who may not see the brokers get no broker charts', () => {
  const text = read(snapshot({ brokers: [], isPartial: true, topics: [topic('orders')] }))
  expect(text).toMatch(/^Everything that you can view is healthy\./)
  expect(text).not.toContain('Throughput')
})

test('groups that are late come first, with the reason', () => {
  const text = read(shop(10))
  expect(text).toContain('Consumer lag 2 of 3')
  expect(text).toMatch(/billing 33 min 29 s 6,060 is stuck at one record fraud 48 s 1,966 reads in batches/)
})

test('the newest changes stand beside the busiest clients, and the last change of a topic is marked in the chart', () => {
  const change = { type: 'topic', name: 'page-views', action: 'delete' }
  const record = { atMs: NOW_MS - 600_000, user: 'mara', host: '10.0.0.7', clientId: null, change }
  const client = { user: 'ann', clientId: 'notebook-7', requests: 9, busySeconds: 1, timed: 9, throttledSeconds: 214 }
  const newest: Newest = {
    changes: { changes: [record], hasEarlier: false, unreadable: 0 },
    traffic: { spanMs: 60_000, silent: [], clients: [{ ...client, written: 0, read: 120e6 }] },
  }
  const view = buildView(newest, requestFor(shop(10)))
  expect(textOf(view)).toMatch(/14:22 mara deleted topic page-views All changes/)
  expect(textOf(view)).toMatch(/Busiest clients last 1 min .* notebook-7 ann 0 B\/s 2 MB\/s 3 min 34 s/)
  expect(view.main.text).toContain('>page-views deleted</text>')
})

test('data that could not be read is not reported as no activity', () => {
  const gaps = [{ what: 'Groups', why: 'Broker 2 does not answer.' }]
  const traffic = { spanMs: 60_000, clients: [], silent: [{ node: 2, why: 'refused' }] }
  const text = textOf(
    buildView({ ...NOTHING_NEW, traffic }, requestFor(snapshot({ gaps, groups: [group('billing')] }))),
  )
  expect.soft(text).toContain('Consumer lag is currently unknown. Broker 2 does not answer.')
  expect.soft(text).not.toContain('less than 10 s behind')
  expect.soft(text).toContain('Some nodes do not report client metrics.')
})

test('the throughput line covers unviewed periods, and a stale value is not shown as current', () => {
  const minutes = (known: number) => ({
    startMs: NOW_MS - 3_600_000,
    stepMs: 10_000,
    values: Array.from({ length: 355 }, (_, at) => (at % 6 === 0 && at < 6 * known ? 2e6 : Number.NaN)),
  })
  const page = shown(snapshot(), { history: { ...NO_HISTORY, written: minutes(60), read: minutes(10) } })
  expect.soft(page).toMatch(/class="a" d="M[^M"]+L[^M"]+"/)
  expect.soft(page).toContain('now: out unknown, in 2 MB/s')
})

test('the overview has the age of the newest restore point, if the cluster takes any', () => {
  const backup = { pointAt: NOW_MS, ageMs: 42_000, intervalMs: 60_000, failure: null, uncoveredTopics: 2, bytes: 1 }
  expect(read({ ...snapshot({}), backup })).toContain(
    'restore point has the state of 42 s ago, and does not cover 2 topics',
  )
  expect(read(snapshot({}))).not.toContain('restore point')
})

test('the overview vouches only for the topics and groups that the user may see', () => {
  const risk = finding({ kind: 'group-failed', severity: 'problem', subject: { type: 'group', name: 'billing' } })
  const headlineOf = (topics: readonly ReturnType<typeof topic>[], groups: readonly string[]): string => {
    const whole = snapshot({ topics, groups: [group('billing')], findings: [risk] })
    return read(visibleTo(whole, { topics: new Set(['orders']), groups: new Set(groups), seesCluster: true }))
  }
  expect(headlineOf([topic('orders')], [])).toMatch(/^Everything that you can view is healthy/)
  const single = finding({ subject: { type: 'topic', name: 'orders' } })
  const offline = finding({ kind: 'no-leader', severity: 'problem', subject: { type: 'topic', name: 'secret' } })
  const whole = snapshot({ topics: [topic('orders', { risk: single }), topic('secret', { risk: offline })] })
  const seen = visibleTo(whole, { topics: new Set(['orders']), groups: new Set(), seesCluster: false })
  expect(read(seen)).toMatch(/^Topic promo-codes has only one replica/)
})

test('the findings beyond the first few are a link away', () => {
  const findings = Array.from({ length: 9 }, (_, at) => finding({ message: `Finding ${at}.` }))
  expect(shown(snapshot({ findings }))).toContain('<a href="/?findings=all">And 2 more</a>')
  expect(read(snapshot({ findings }), { query: { findings: 'all' } })).toContain('Finding 8.')
})
