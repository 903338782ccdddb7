import { MemoryLogger } from '@millrace/runtime'
import { ANONYMOUS } from '@millrace/security'
import { expect, it } from 'vitest'
import type { Exchange } from '../src/connections/exchange.ts'
import { RequestLog } from '../src/traffic/request-log.ts'

function openLog(scope: 'followed' | 'all') {
  const clock = { nowUs: 0, monotonicUs: () => clock.nowUs, wallMs: () => 0 }
  const log = new MemoryLogger()
  const requests = new RequestLog({ clock, log, logsAllClients: () => scope === 'all' })
  const send = (clientId: string, count = 1) => {
    const exchange = { api: { name: 'Fetch' }, clientId, error: 0, connection: { caller: { principal: ANONYMOUS } } }
    log.lines.length = 0
    for (let at = 0; at < count; at++) requests.responded(exchange as Exchange)
    return log.lines.map(({ fields }) => fields)
  }
  return { clock, requests, send }
}

it('only a followed client is logged, and only for the requested duration', () => {
  const { clock, requests, send } = openLog('followed')
  requests.follow('billing', 5_000)
  clock.nowUs = 4_999_999
  expect([send('billing').length, send('other').length]).toEqual([1, 0])
  clock.nowUs++
  expect([send('billing'), requests.followed()]).toEqual([[], []])
})

it('a flood is limited and counted, and hides no followed client', () => {
  const { clock, requests, send } = openLog('all')
  requests.follow('billing', 5_000)
  expect([send('flood', 250).length, send('billing').length]).toEqual([100, 1])
  clock.nowUs += 1_000_000
  expect(send('flood', 2).map(({ suppressed }) => suppressed)).toEqual([150, undefined])
})

it('ten clients can be followed at once', () => {
  const { requests } = openLog('followed')
  for (let at = 0; at < 20; at++) requests.follow(`client-${at % 10}`, 1_000)
  expect(() => requests.follow('more', 1_000)).toThrow('stop one')
  requests.follow('client-0', 0)
  requests.follow('more', 1_000)
  expect(requests.followed()).toHaveLength(10)
})
