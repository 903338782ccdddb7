// Tests a clock that jumps backwards, at the end of daylight saving time or when it is corrected.
import { type Properties, runSink, runSource } from '@millrace/connect'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { s3Sink, s3Source } from '../src/index.ts'
import { S3Server } from '../../../core/s3/test/s3-server.ts'

let server: S3Server
beforeEach(async () => {
  server = await S3Server.start()
})
afterEach(async () => {
  vi.restoreAllMocks()
  await server[Symbol.asyncDispose]()
})

const setClock = (time: string): void => void vi.spyOn(Date, 'now').mockReturnValue(Date.parse(time))
const BERLIN = { timezone: 'Europe/Berlin', 'rotate.schedule.interval.ms': '600000' }

it.each<[string, Properties, string, string]>([
  ['by the schedule when summer time ends', BERLIN, '2026-10-25T02:55+02:00', '2026-10-25T02:00+01:00'],
  ['by the schedule when the clock is set back', BERLIN, '2036-01-01T12:00Z', '2026-01-01T12:00Z'],
  ['by their age when the clock is set back', { 'rotate.interval.ms': '50' }, '2036-01-01T12:00Z', '2026-01-01T12:00Z'],
])('rotates objects %s', async (_, rotation, before, after) => {
  setClock(before)
  const config = { ...server.config, 'format.class': 'JsonFormat', 'flush.size': '100', ...rotation }
  await using run = await runSink(s3Sink, config)
  await run.put([{ topic: 'orders', value: { schema: null, value: 1 } }])
  setClock(after)
  await expect.poll(() => run.flush()).toEqual([{ topic: 'orders', partition: 0, offset: 1 }])
})

it('searches for new objects when the clock is set back', async () => {
  let nowMs = Date.now()
  vi.spyOn(Date, 'now').mockImplementation(() => (nowMs -= 3_600_000))
  server.put('topics/orders/partition=0/orders+0+0000000000.json', '1\n')
  await using run = await runSource(s3Source, { ...server.config, 's3.poll.interval.ms': '10' })
  await run.take(1)
  server.put('topics/orders/partition=0/orders+0+0000000001.json', '2\n')
  expect(await run.take(1)).toMatchObject([{ value: { value: 2 } }])
})
