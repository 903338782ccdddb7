// Tests upgrades of the streams library. The current version must be able to use the state written by each earlier
// release, and to run that release's examples and documentation snippets unchanged.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { pathToFileURL } from 'node:url'
import type { Logger } from '@millrace/base'
import { connectionOptions, json, text } from '@millrace/client'
import * as streams from '@millrace/streams'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { clusterForUpgrades, runUpgrades } from '../../../packages/sdk/streams/test/model/upgrades/upgrades.ts'
import {
  FIRST_RELEASE,
  LAST_RELEASE,
  releasedCheckout,
  releasedPath,
  releases,
} from '../../src/harness/cluster/released-program.ts'
import {
  AFTER,
  BEFORE,
  everyState,
  type Input,
  type Library,
  STEPS,
  timeOf,
} from '../../src/compat/streams-upgrades/every-state.ts'
import { copyExamples, EXAMPLES, manualCode, runCode } from '../../src/compat/streams-upgrades/released-examples.ts'

const PRESENT: Library = { ...streams, json }
const WAIT_MS = 240_000
const PROPERTIES = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  // Disable retention, because the records are older than the default limit.
  'log.retention.ms': '-1',
}

let cluster: TestCluster

function load<Module>(...path: readonly string[]): Promise<Module> {
  return import(pathToFileURL(join(...path)).href) as Promise<Module>
}

async function libraryIn(pathOf: (path: string) => string): Promise<Library> {
  const client = await load<Pick<Library, 'json'>>(pathOf('packages/sdk/client/src/index.ts'))
  return { ...(await load<typeof streams>(pathOf('packages/sdk/streams/src/index.ts'))), json: client.json }
}

/**
 * Starts a worker on the test's cluster, overriding any brokers in `options`. The worker is closed when the test ends.
 */
async function start(app: streams.App, options: streams.RunOptions): Promise<streams.Worker> {
  const isPresent = app.constructor === PRESENT.streams('any').constructor
  const worker = await app.run({
    ...options,
    // Early releases call this option `brokers`.
    ...(isPresent ? { bootstrap: cluster.bootstrap, brokers: undefined } : { brokers: cluster.bootstrap }),
    sessionTimeout: '60s',
    commitInterval: '20ms',
  })
  onTestFinished(() => worker.close())
  return worker
}

async function send(name: string, inputs: readonly Input[]): Promise<void> {
  for (const input of inputs) {
    const [topic, key, value] = input
    await cluster.send(`${name}-${topic}`, [{ key, value: JSON.stringify(value), timestamp: timeOf(input) }])
  }
}

/** Waits until the application's results match those of an uninterrupted run on these inputs. */
async function expectResults(name: string, inputs: readonly Input[]): Promise<void> {
  const driver = streams.testDriver(everyState(PRESENT, name))
  for (const input of inputs) {
    const [topic, key, value] = input
    driver.topic(`${name}-${topic}`).send({ key, value, timestamp: timeOf(input) })
  }
  const lines = (results: readonly { key: unknown; value: unknown }[]): string[] =>
    results.map(({ key, value }) => JSON.stringify([key, value])).toSorted()
  const wanted = lines(driver.topic(`${name}-results`).read())
  const found = async (): Promise<string[]> => lines(await cluster.records(`${name}-results`, { value: json() }))
  await expect.poll(found, { timeout: WAIT_MS, interval: 200 }).toEqual(wanted)
}

/** Returns the first lines of an example's output, with times removed. */
async function output(directory: string, example: string, count: number): Promise<string[]> {
  const child = spawn(process.execPath, [example, cluster.bootstrap.join()], {
    cwd: directory,
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: WAIT_MS,
  })
  const ended = once(child, 'exit')
  const lines: string[] = []
  for await (const line of createInterface(child.stdout))
    if (lines.push(line.replaceAll(/\d{13}/g, 'TIME')) === count) break
  child.kill()
  await ended
  return lines
}

/** Waits for the results of all records, and checks that every step produced some. */
async function expectAllResults(name: string): Promise<void> {
  await expectResults(name, [...BEFORE, ...AFTER])
  const results = await cluster.records(`${name}-results`, { value: json<{ step: string }>() })
  expect(new Set(results.map(({ value }) => value?.step)).size).toBe(STEPS)
}

/** Returns a logger that appends info messages to `lines`, as `TASK: MESSAGE`. */
function logTo(lines: string[]): Logger {
  const ignore = (): void => undefined
  const info: Logger['info'] = ({ task }, message) => void lines.push(`${String(task)}: ${message}`)
  const log: Logger = { debug: ignore, info, warn: ignore, error: ignore, child: () => log }
  return log
}

/** Patterns that identify the manuals' code snippets by their first line. */
const PIECES = {
  start: /^const worker = .*\n$/,
  queries: /^const totals = /,
  snapshots: /^await app\.run.*snapshots/,
  options: /^(await app\.run.*(onError|dropState)|const connection = )/,
  stop: /^const worker = .*\nprocess\.once/,
  orders: /^const orders = /,
  hourly: /^const hourly = /,
  steps: /^(hourly\.late|orders\n|const payments = )/,
}

/** The releases to test. The first release is skipped, because it has no streams library. */
const tested = releases.filter((release) => release !== FIRST_RELEASE)

describe.each(tested)('streams of release %s', async (release) => {
  const checkout = await releasedCheckout(release)
  const pathOf = (path: string): string => join(checkout, releasedPath(release, path))
  // The directory is inside this package, so that imports resolve to the current version.
  const directory = join(import.meta.dirname, `../../.cache/streams-${release}`)
  rmSync(directory, { recursive: true, force: true })
  copyExamples(pathOf(EXAMPLES), directory)
  const code = manualCode(await releasedCheckout(LAST_RELEASE))
  // Only the last release's programs must keep working. The state of every release must.
  const isLast = release === LAST_RELEASE
  const find = (...starts: readonly RegExp[]): string[] =>
    starts.flatMap((first) => code.filter((piece) => first.test(piece)))

  beforeAll(async () => {
    cluster = await createTestCluster({ properties: PROPERTIES, timeoutMs: WAIT_MS })
  })

  afterAll(async () => {
    await cluster?.close()
    rmSync(directory, { recursive: true, force: true })
  })

  /** Processes the pre-upgrade input with the old release's library. Returns the state directory. */
  async function runReleased(name: string): Promise<string> {
    const stateDir = join(directory, name)
    for (const topic of new Set(BEFORE.map(([one]) => one)))
      await cluster.client.admin.createTopic({ name: `${name}-${topic}`, partitions: 1 })
    await send(name, BEFORE)
    const worker = await start(everyState(await libraryIn(pathOf), name), { stateDir })
    await expectResults(name, BEFORE)
    await worker.close()
    return stateDir
  }

  describe.each(isLast ? [release] : [])('have examples whose tests pass', async () => {
    for (const tests of ['examples.test.ts', 'revenue.test.ts']) await load(directory, tests)
  })

  it.runIf(isLast)('have examples that run, also with the state of the release', async () => {
    await cluster.client.admin.createTopic({ name: 'lines' })
    await cluster.send('lines', [{ value: 'to be' }])
    const { app } = await load<{ app: streams.App }>(pathOf(EXAMPLES), 'word-count.ts')
    const released = await start(app, { stateDir: join(directory, 'state') })
    await cluster.records('word-counts', { count: 2 })
    await released.close()

    const counts = { 'word-count.ts': 8, 'revenue.ts': 2, 'fraud.ts': 1, 'support.ts': 3 }
    const [words, revenue, fraud, support] = await Promise.all(
      Object.entries(counts).map(([example, count]) => output(directory, example, count)),
    )
    expect(words).toEqual(['to 1', 'be 1', 'to 2', 'be 2', 'or 1', 'not 1', 'to 3', 'be 3'])
    expect(revenue).toEqual([
      '{"key":"ada","start":TIME,"end":TIME,"n":2,"spend":5}',
      '{"key":"ada","start":TIME,"end":TIME,"n":1,"spend":10}',
    ])
    expect(fraud).toEqual(['{"card":"4711","trial":0.5,"amount":900}'])
    expect(support?.map((line) => /"team":"(\w+)"/.exec(line)?.[1])).toEqual(['billing', 'delivery', 'repair'])
  })

  /**
   * Runs snippets from the old release's manual with the current library. The broker addresses and directories in the
   * `run` options are replaced with the test's own. Returns the worker, its log and the printed output.
   */
  async function runManual(name: string, stateDir: string, starts: readonly RegExp[]) {
    const workers: streams.Worker[] = []
    const printed: unknown[][] = []
    const logged: string[] = []
    const run = async (options: streams.RunOptions): Promise<streams.Worker> => {
      const snapshots = options.snapshots && { snapshots: { ...options.snapshots, to: join(directory, 'snapshots') } }
      const worker = await start(everyState(PRESENT, name), { ...options, ...snapshots, stateDir, log: logTo(logged) })
      workers.push(worker)
      return worker
    }
    const pieces = find(...starts)
    expect(pieces).toHaveLength(starts.length)
    const globals = { app: { run }, bootstrap: cluster.bootstrap, stateDir }
    await runCode(join(directory, `${name}.ts`), pieces, {
      ...globals,
      console: { log: (...line: unknown[]) => printed.push(line) },
    })
    return { worker: workers[0] as streams.Worker, printed, logged }
  }

  it.runIf(isLast)('have no code in their manual that these tests leave out', () => {
    expect(find(...Object.values(PIECES)).toSorted()).toEqual(code.toSorted())
  })

  for (const source of find(PIECES.orders))
    it.runIf(isLast)('have a manual whose steps give their results', async () => {
      const app = streams.streams('manual')
      const globals = { app, json, count: streams.count, riskOf: () => Promise.resolve(0.5) }
      await runCode(join(directory, 'steps.ts'), [source, ...find(PIECES.hourly, PIECES.steps)], globals)
      const orders = [2, 4, 1].map((hour) => ({ userId: 'ada', createdAt: Date.UTC(2026, 0, 1, hour) }))
      const driver = streams.testDriver(app, { now: Date.UTC(2026, 0, 1, 4) })
      for (const value of orders) {
        driver.topic('orders').send({ value })
        await driver.settled()
      }
      expect(driver.topic('scored-orders').readValues()).toEqual(orders.map((order) => ({ ...order, risk: 0.5 })))
      expect(driver.topic('late-orders').readValues()).toEqual(orders.slice(2))
    })

  for (const [at, piece] of find(PIECES.options, PIECES.stop).entries())
    it.runIf(isLast)(`have a manual whose worker runs: ${piece.split('\n')[0]}`, async () => {
      const name = `options${at}`
      const app = streams.streams(name)
      app.stream(`${name}-in`).to(`${name}-out`)
      await cluster.client.admin.createTopic({ name: `${name}-in` })
      await cluster.send(`${name}-in`, [{ value: 'tea' }])
      const results = cluster.records(`${name}-out`, { count: 1 })
      const stateDir = join(directory, name)
      await runCode(join(directory, `${name}.ts`), [piece], {
        app: { run: (options: streams.RunOptions) => start(app, { ...options, stateDir }) },
        bootstrap: cluster.bootstrap,
        connectionOptions: (file: string) => {
          writeFileSync(join(directory, file), `bootstrap.servers=${cluster.bootstrap.join()}\n`)
          return connectionOptions(join(directory, file))
        },
        stateDir,
        log: logTo([]),
        process: { once: (_: string, stop: () => void) => void results.then(stop) },
      })
      expect(await results).toMatchObject([{ value: 'tea' }])
    })

  it('leave state on the disk that goes on, and that the queries of the manual find right after the start', async () => {
    const stateDir = await runReleased('disk')
    const { worker, printed } = await runManual('disk', stateDir, [PIECES.start, PIECES.queries])
    expect(printed).toEqual([
      ['ada', { total: 2 }],
      ['bob', { total: 4 }],
    ])
    await send('disk', AFTER)
    await expectAllResults('disk')
    expect(await worker.store('disk-rates').get('ada')).toBe(100)
  })

  it('leave changelogs from which a worker without the disk goes on', async () => {
    await runReleased('changelogs')
    await send('changelogs', AFTER)
    const worker = await start(everyState(PRESENT, 'changelogs'), { stateDir: join(directory, 'empty') })
    expect(await worker.store('totals').get('bob')).toEqual({ total: 4 })
    await expectAllResults('changelogs')
  })

  it('leave snapshots from which a worker without the disk goes on', async () => {
    const stateDir = await runReleased('saved')
    // Start the released worker with snapshots enabled. Each task takes its first snapshot at startup.
    const made: string[] = []
    const options = { stateDir, snapshots: { to: join(directory, 'snapshots') }, log: logTo(made) }
    const released = await start(everyState(await libraryIn(pathOf), 'saved'), options)
    await expect.poll(() => made, { timeout: WAIT_MS }).toContain('saved/saved-events-0: snapshot made')
    await released.close()
    await send('saved', AFTER)
    const { logged } = await runManual('saved', join(directory, 'empty'), [PIECES.snapshots])
    await expectAllResults('saved')
    expect(logged).toContain('saved/saved-events-0: downloading state from a snapshot')
  })
})

it.each([1, 2, 3, 101])('tables of the last release follow random upgrades (seed %d)', async (seed) => {
  const last = tested.at(-1) as (typeof tested)[number]
  const checkout = await releasedCheckout(last)
  const library = await libraryIn((path) => join(checkout, releasedPath(last, path)))
  // A library recognizes only the `text` of its own client, and cannot check a change from any other format.
  const client = await load<{ text: typeof text }>(checkout, releasedPath(last, 'packages/sdk/client/src/index.ts'))
  await using own = await clusterForUpgrades()
  const { story, faults } = await runUpgrades(own, seed, { release: { ...library, text: client.text } })
  expect(faults.length === 0 ? [] : [...story, ...faults]).toEqual([])
})
