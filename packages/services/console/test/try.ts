// Opens the console with the sample shop: `node packages/services/console/test/try.ts`.
// With `--shot /topics out.png [--width 390] [--dark]`, it saves a screenshot and exits.
import { parseArgs } from 'node:util'
import { MemoryLogger } from '@millrace/runtime'
import { createClient } from '@millrace/client'
import { startConsole } from '../src/index.ts'
import { startBrowser } from './browser/start-browser.ts'
import { startLiveShop } from './live-shop.ts'
import { startDrawnWorker, withPipeline } from './pipeline/shop-connectors.ts'
import { shop } from './shop.ts'
import { partition, topic, view } from './snapshot.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    shot: { type: 'boolean' },
    dark: { type: 'boolean' },
    width: { type: 'string' },
    port: { type: 'string' },
  },
})
const log = new MemoryLogger()
// Lists come from the sample shop's snapshot. Data that pages read directly comes from a running cluster.
const live = await startLiveShop()
const drawn = withPipeline(shop())
const dead = topic('orders.dead', { partitions: [partition(0, { endOffset: 212 })] })
const topics = new Map([...drawn.topics, [dead.name, dead]])
const worker = await startDrawnWorker()
const console = await startConsole({
  cluster: {
    client: createClient(live.cluster.connection),
    nodes: live.nodes,
    authenticator: { kind: 'open', mayChange: true },
  },
  watch: { ...view({ ...drawn, topics }), start: () => undefined, stop: () => undefined },
  connectUrls: [worker.url],
  log,
  host: '127.0.0.1',
  port: Number(values.port ?? 0),
})
process.stdout.write(`${console.url}\n`)
if (values.shot === true) {
  const [path = '/', file = 'page.png'] = positionals
  const browser = await startBrowser()
  const page = await browser.newPage({
    viewport: { width: Number(values.width ?? 1280), height: 900 },
    colorScheme: values.dark === true ? 'dark' : 'light',
  })
  page.on('console', (message) => process.stdout.write(`${message.text()}\n`))
  page.on('pageerror', (error) => process.stdout.write(`${error.message}\n`))
  await page.goto(`${console.url}${path}`)
  await page.screenshot({ path: file })
  await browser.close()
  await console.close()
  worker.close()
  await live[Symbol.asyncDispose]()
}
