import { RESTORE_OFFSET_GAP } from '@millrace/base'
import { compileFilter, estimateQuery, RecordDecoder, runQuery, TopicSearch } from '@millrace/query'
import { expect, it, vi } from 'vitest'
import { connectTo, run } from '../command.ts'
import { RARE_POINTS, Site } from '../restore-site.ts'

const WAIT = { timeout: 30_000, interval: 100 }
const orders = (...values: string[]) => values.map((value) => ({ value }))

it('counts and reads of the last records leave out the gaps of restores', async () => {
  const site = new Site()
  const lost = await site.cluster({ topics: { orders: { partitions: 1 } }, properties: RARE_POINTS })
  await lost.send('orders', orders('a', 'b', 'c'))
  const position = [{ topic: 'orders', partition: 0, offset: 1 }]
  await lost.client.admin.groups.alterOffsets('billing', position)
  await lost.client.admin.shareGroups.alterOffsets('jobs', position)
  await lost.client.admin.backUpCluster()
  lost.kill(1)
  const first = await site.cluster({ properties: RARE_POINTS })
  await site.report(first)
  await first.send('orders', orders('d'))
  await first.client.admin.backUpCluster()
  first.kill(1)

  const properties = { ...RARE_POINTS, 'group.lag.interval.ms': '50' }
  const cluster = await site.cluster({ properties, http: true, console: true })
  expect((await site.restore(cluster)).stdout).toMatch(/orders +1 +4 /)
  await cluster.send('orders', orders('e'))
  const { client } = cluster
  expect(await client.admin.offsets('orders', 0)).toEqual({ earliest: 0, latest: 2 * RESTORE_OFFSET_GAP + 5 })
  const millrace = async (...args: string[]): Promise<string> => {
    const { stdout, stderr } = await run([...args, ...connectTo(cluster)])
    return stdout + stderr
  }

  expect.soft(await millrace('consume', 'orders', '--tail', '3')).toMatch(/^c\nd\ne\n/)
  expect.soft(await millrace('topic', 'delete', 'orders')).toMatch(/Up to 5 records[^]*billing.*up to 4 records/)
  expect
    .soft(await millrace('group', 'reset-offsets', 'billing', '--topic', 'orders', '--to-latest'))
    .toContain('skip up to 4 records')

  expect.soft(await client.deadLetters.list('orders', { last: 3 })).toMatchObject({ total: 3, unread: 2 })

  const sql = 'select count(*) from orders'
  expect.soft(await estimateQuery(client, sql)).toMatchObject([{ records: 5, ofRecords: 5 }])
  expect
    .soft((await runQuery(client, sql, { maxRecords: 4, decode: new RecordDecoder() })).rows.flat().map(Number))
    .toEqual([4])
  const search = new TopicSearch({
    client,
    topic: 'orders',
    filter: compileFilter(''),
    decode: new RecordDecoder(),
    maxFound: 2,
  })
  for (const _ of [1, 2, 3]) await search.run(AbortSignal.timeout(WAIT.timeout))
  expect.soft(search.state).toMatchObject({ isDone: true, readRecords: 5, totalRecords: 5, found: { length: 5 } })

  const page = async (path: string): Promise<string> => (await fetch(cluster.console + path)).text()
  const shows = (path: string, text: RegExp) => vi.waitFor(async () => expect(await page(path)).toMatch(text), WAIT)
  await shows('/topics/orders/partitions?change=records&before=all', /Delete 5 records/)
  await shows('/groups/billing?rewind=end&unread=skip', /\b4 (unread )?records/)

  await vi.waitFor(async () => expect(await millrace('group', 'lag', 'billing', '--json')).toMatch(/"lag": ?4\b/), WAIT)
  await vi.waitFor(async () => expect(await client.admin.shareGroups.offsets('jobs')).toMatchObject([{ lag: 4 }]), WAIT)
})
