import { text } from 'node:stream/consumers'
import { ClusterWatch } from '@millrace/diagnostics'
import { MemoryLogger } from '@millrace/runtime'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { startConsole } from '../../src/index.ts'
import { HAS_BROWSER, startBrowser } from '../browser/start-browser.ts'

const PHONE = { width: 390, height: 800 }

it.skipIf(!HAS_BROWSER)('a join on a phone is refused with a range, and is downloaded whole without one', async () => {
  const topics = {
    customers: { records: [{ key: '7', value: { name: 'Zoë '.repeat(20) }, timestamp: Date.now() - 86_400_000 }] },
    orders: { records: [{ value: { customer: 7, tags: ['[1]', [1]] } }] },
  }
  await using started = new AsyncDisposableStack()
  const { client } = started.use(await createTestCluster({ nodes: 1, topics }))
  const console = await startConsole({
    cluster: { client, nodes: null, authenticator: { kind: 'open', mayChange: false } },
    watch: new ClusterWatch({ client, nodes: null, everyMs: 500 }),
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
  started.defer(() => console.close())
  const page = await started.use(await startBrowser()).newPage({ viewport: PHONE })
  await page.goto(`${console.url}/query`)
  await page.fill(
    '#sql',
    `select c.value->>'name' as name, t.value as tag
    from orders o join customers c on c.key = o.value->>'customer', json_each(o.value->'tags') t order by t.key`,
  )
  await page.selectOption('[name=since]', '1h')
  await page.click('button.go')
  expect(await page.textContent('[role=alert]')).toContain('The range leaves out records of customers')

  await page.selectOption('[name=since]', 'all')
  await page.click('button.go')
  const [download] = await Promise.all([page.waitForEvent('download'), page.click('text=Download JSON')])
  expect(JSON.parse(await text(await download.createReadStream()))).toMatchObject([{ tag: '[1]' }, { tag: [1] }])
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(PHONE.width)
})
