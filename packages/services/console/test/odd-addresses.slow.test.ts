import { createClient } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Console, startConsole } from '../src/index.ts'
import { type LiveShop, startLiveShop } from './live-shop.ts'
import { group, snapshot, topic, view } from './snapshot.ts'

let shop: LiveShop
let console: Console

beforeAll(async () => {
  shop = await startLiveShop({ partitions: 3 })
  const seen = snapshot({ topics: [topic('orders')], groups: [group('billing')] })
  console = await startConsole({
    cluster: {
      client: createClient(shop.cluster.connection),
      nodes: shop.nodes,
      authenticator: { kind: 'open', mayChange: true },
    },
    watch: { ...view(seen), start: () => undefined, stop: () => undefined },
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
})

afterAll(async () => {
  await console.close()
  await shop[Symbol.asyncDispose]()
})

const HUGE = '99999999999999999999'
const ADDRESSES = [
  `/topics/orders?partition=${HUGE}`,
  '/topics/orders?partition=2147483648',
  '/topics/orders?partition=7',
  `/topics/orders?open=${HUGE}:1`,
  `/topics/orders?open=0:${HUGE}`,
  '/topics/orders?open=2147483648:1',
  '/topics/orders?at=9999-12-31',
  '/topics/orders?at=300000000%20days%20ago',
  '/topics/orders?until=%2B275760-09-13T00:00:00Z',
  '/topics/orders?filter=value.total%20%3E%201&partition=2147483648',
  '/topics/orders/partitions?change=partitions&to=2147483648',
  '/topics/orders/partitions?change=partitions&to=9007199254740991',
  '/topics/orders/partitions?change=records&before=9999-12-31',
  '/topics/orders/partitions?rows=1e99',
  '/topics/orders/settings?change=retention.ms&to=1e400',
  '/topics/orders/settings?change=cleanup.policy&to=%00',
  '/topics/new?name=a&partitions=2147483648',
  '/topics/new?name=a&replicas=70000',
  '/topics/new?name=a%20b',
  '/topics/..',
  '/topics/%00',
  '/groups/%00',
  '/groups/..%2f',
  '/groups/billing?rewind=9007199254740991',
  '/groups/billing?rewind=9999-12-31',
  '/groups/billing?rewind=start&of=orders:99',
  '/groups/nosuch?rewind=start',
  '/query?sql=select',
  '/query?sql=select%20*%20from%20nosuch&fields=nosuch',
  '/query?run=nosuch',
  '/query/rows?run=nosuch&as=exe',
  '/dead-letters?topic=%00&rows=1e99',
  '/dead-letters/nosuch',
  '/dead-letters/orders?cause=%00&run=nosuch',
  `/dead-letters/orders.dead?open=0:${HUGE}`,
  '/dead-letters/orders.dead?open=99:0',
  '/dead-letters/orders.dead?open=0:999999999999999',
  '/find?q=%25%5B%5C',
  '/schemas/a%2Fb',
  '/pipeline/..%2F..%2Fx',
]

/** Malformed forms, which the console's own pages would never submit. */
const FORMS = [
  ['/topics/orders/partitions', { from: '3', to: '1e99' }],
  ['/topics/orders/partitions', { from: '3' }],
  ['/topics/orders/records/delete', { offsets: `0:${HUGE}` }],
  ['/topics/orders/records/delete', { offsets: '0:9007199254740991' }],
  ['/topics/orders/settings', { name: 'nosuch' }],
  ['/topics/orders/delete', {}],
  ['/topics/new', { name: 'a', partitions: '-1' }],
  ['/topics/new', {}],
  ['/groups/billing/offsets', { plan: 'orders:0:0' }],
  ['/groups/archive/offsets', { plan: `payments:0:0:${HUGE}` }],
  ['/groups/archive/offsets', { plan: 'payments:2147483648:0:1' }],
  ['/groups/archive/delete', {}],
  ['/dead-letters/orders/dry-run', {}],
  ['/dead-letters/orders/dry-run', { origin: 'a', cause: '0123abcd', until: '1e99' }],
  ['/dead-letters/orders/dry-run', { origin: 'a', cause: '0123abcd', except: '0:1,x' }],
  ['/dead-letters/orders/send-back', { rate: '-1' }],
  ['/dead-letters/orders/stop', {}],
  ['/query', { sql: '' }],
  ['/pipeline/nosuch/change', { change: 'restart' }],
] as const

it.each(FORMS)('refuses a form for %s with %j', async (path, fields) => {
  const { topicId: id } = await shop.cluster.client.admin.describeTopic('orders')
  const body = new URLSearchParams({ id, ...fields })
  const answer = await fetch(`${console.url}${path}`, { method: 'POST', body, headers: { accept: 'application/json' } })
  expect([400, 404, 409]).toContain(answer.status)
})

it.each(ADDRESSES)('says what is wrong with %s, or shows it', async (address) => {
  const answer = await fetch(`${console.url}${address}`, { headers: { accept: 'application/json' } })
  expect(answer.status < 500 ? 'good' : `${answer.status} ${await answer.text()}`).toBe('good')
})
