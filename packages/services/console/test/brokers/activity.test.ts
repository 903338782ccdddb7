import type { BrokerActivity } from '@millrace/base'
import { expect, test } from 'vitest'
import { phaseChart, trafficTable, visibleActivity } from '../../src/pages/brokers/activity.ts'
import { requestFor, textOf } from '../pages.ts'
import { NO_HISTORY, series, snapshot, topic } from '../snapshot.ts'

test('the page of a broker draws the phases in which writes have waited', () => {
  const ends: Readonly<Record<string, number>> = { disk: 170, followers: 2 }
  const history = { ...NO_HISTORY, produceMs: (_: number, phase: string) => series(0, ends[phase] ?? 0) }
  expect(phaseChart(1, requestFor(snapshot({}), { history })).text).toContain('milliseconds: disk 170, followers 2.0"')
})

test('it lists the traffic only of the topics that the visitor may see', () => {
  const row = { user: 'alice', clientId: 'shop', bytesIn: 3.6e9, bytesOut: 0, fileBytesOut: 0 }
  const activity: Partial<BrokerActivity> = {
    spanMs: 30_000,
    traffic: ['orders', 'salaries'].map((name) => ({ ...row, topic: name })),
  }
  const history = { ...NO_HISTORY, activity: () => activity as BrokerActivity }
  const shown = visibleActivity(1, requestFor(snapshot({ topics: [topic('orders')] }), { history }))
  expect(JSON.stringify(shown)).not.toContain('salaries')
  expect(textOf({ main: trafficTable(shown) })).toContain('shop alice orders 120 MB/s')
})
