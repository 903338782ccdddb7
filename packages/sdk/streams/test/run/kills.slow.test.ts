import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { json } from '@millrace/client'
import type { RunOptions } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, inject, it, onTestFinished } from 'vitest'
import { type Sale, sales } from './program.ts'
import { startCluster, startWorker, stateFolder, untilRecords } from './workers.ts'

const PROGRAM = fileURLToPath(new URL('program.ts', import.meta.url))
const CITIES: Readonly<Record<string, string>> = { north: 'Oslo', south: 'Rome', east: 'Kyoto', west: 'Rome' }
const SHOPS = [...Object.keys(CITIES), 'new']

function salesCluster(nodes = 1): Promise<TestCluster> {
  const cities = Object.entries(CITIES).map(([key, city]) => ({ key, value: JSON.stringify(city), timestamp: 1000 }))
  return startCluster({
    nodes,
    topics: { sales: { partitions: 3 }, cities: { partitions: 3, records: cities }, totals: {} },
  })
}

function someSales(count: number, from = 0): Sale[] {
  return Array.from({ length: count }, (_, at) => ({ shop: SHOPS[(from + at) % 5] ?? '', amount: from + at }))
}

interface Total {
  readonly n: number
  readonly total: number
}

/** The results of each city: how many there are, and the last one. */
async function results(cluster: TestCluster, count: number): Promise<unknown> {
  await untilRecords(cluster, 'totals', count)
  const found = await cluster.records('totals', { count, value: json<Total>() })
  const cities = Map.groupBy(found, ({ key }) => key)
  return Object.fromEntries(Array.from(cities, ([city, own]) => [city, [own.length, own.at(-1)?.value]]))
}

/**
 * Returns the expected results. Each sale yields one result, so a lost or duplicated sale changes both the count and
 * the total.
 */
function expected(all: readonly Sale[]): unknown {
  const cities = Map.groupBy(all, ({ shop }) => CITIES[shop] ?? 'unknown')
  const totalOf = (own: readonly Sale[]): Total => ({
    n: own.length,
    total: own.reduce((sum, { amount }) => sum + amount, 0),
  })
  return Object.fromEntries(Array.from(cities, ([city, own]) => [city, [own.length, totalOf(own)]]))
}

/** Starts a worker in a process of its own. */
function startProcess(cluster: TestCluster, stateDir: string, options: Partial<RunOptions> = {}): ChildProcess {
  const args = [PROGRAM, JSON.stringify(cluster.connection), stateDir, JSON.stringify(options)]
  const child = spawn(process.execPath, args, { stdio: 'inherit' })
  onTestFinished(() => void child.kill('SIGKILL'))
  return child
}

it('counts each record once while workers are killed', async () => {
  await using cluster = await salesCluster()
  const stateDir = await stateFolder()
  let worker = startProcess(cluster, stateDir)
  const all: Sale[] = []
  for (let round = 1; round <= 4; round++) {
    const next = someSales(300, all.length)
    all.push(...next)
    await cluster.send(
      'sales',
      next.map((value) => ({ value })),
    )
    await untilRecords(cluster, 'totals', all.length - 250)
    worker.kill('SIGKILL')
    await once(worker, 'exit')
    // Remove the dead member, so that the group does not wait for its session timeout.
    await cluster.client.admin.groups.removeMembers('sales')
    worker = startProcess(cluster, stateDir)
  }
  expect(await results(cluster, all.length)).toEqual(expected(all))
})

it('counts each record once while workers are killed during uploads, downloads and takeovers', async () => {
  await using cluster = await salesCluster()
  const options = { standbys: 1, snapshots: { to: await stateFolder(), every: '200ms' } } as const
  const directories = [await stateFolder(), await stateFolder()]
  const workers = directories.map((directory) => startProcess(cluster, directory, options))
  const all: Sale[] = []
  const delaysMs = [2500, 800, 1600, 1200, 2000, 3000]
  for (let round = 0; round < 4 * inject('depth'); round++) {
    const next = someSales(200, all.length)
    all.push(...next)
    await cluster.send(
      'sales',
      next.map((value) => ({ value })),
    )
    await sleep(delaysMs[round % delaysMs.length])
    const [worker, directory = ''] = [workers[round % 2], directories[round % 2]]
    worker?.kill('SIGKILL')
    if (worker?.signalCode === null) await once(worker, 'exit')
    // In half of the rounds, delete the state directory too.
    if (round % 4 < 2) await rm(directory, { recursive: true, force: true })
    await cluster.client.admin.groups.removeMembers('sales')
    workers[round % 2] = startProcess(cluster, directory, options)
  }
  expect(await results(cluster, all.length)).toEqual(expected(all))
})

it('a stalled worker writes nothing once others have taken over its tasks', async () => {
  await using cluster = await salesCluster()
  const all = someSales(2000)
  await cluster.send(
    'sales',
    all.map((value) => ({ value })),
  )
  const paused = startProcess(cluster, await stateFolder())
  await results(cluster, 1)
  paused.kill('SIGSTOP')
  await cluster.client.admin.groups.removeMembers('sales')
  await using other = await startWorker(cluster, sales(), { stateDir: await stateFolder() })
  await expect.poll(() => other.tasks.filter(({ state }) => state === 'running').length).toBe(7)
  paused.kill('SIGCONT')
  const more = someSales(300, all.length)
  await cluster.send(
    'sales',
    more.map((value) => ({ value })),
  )
  expect(await results(cluster, 2300)).toEqual(expected([...all, ...more]))
})

it('counts each record once while brokers are killed', async () => {
  await using cluster = await salesCluster(3)
  await using _ = await startWorker(cluster, sales(), { stateDir: await stateFolder() })
  const all: Sale[] = []
  for (const broker of [1, 2, 3]) {
    const next = someSales(300, all.length)
    all.push(...next)
    await cluster.send(
      'sales',
      next.map((value) => ({ value })),
    )
    cluster.kill(broker)
    await results(cluster, all.length - 100)
    await cluster.start(broker)
    await cluster.inSync(undefined, { timeoutMs: 60_000 })
  }
  expect(await results(cluster, all.length)).toEqual(expected(all))
})

it('stops when its disk is full, and continues when there is space', async () => {
  await using cluster = await salesCluster()
  const stateDir = await stateFolder()
  // Simulate a full disk with a file size limit.
  const limited = 'ulimit -f 8 && exec "$0" "$@"'
  const args = [process.execPath, PROGRAM, JSON.stringify(cluster.connection), stateDir]
  const worker = spawn('bash', ['-c', limited, ...args], { stdio: ['ignore', 'ignore', 'pipe'] })
  onTestFinished(() => void worker.kill('SIGKILL'))
  let output = ''
  worker.stderr.on('data', (text: Buffer) => (output += text.toString()))
  const all: Sale[] = []
  while (worker.exitCode === null && worker.signalCode === null) {
    const next = someSales(5, all.length)
    all.push(...next)
    await cluster.send(
      'sales',
      next.map((value) => ({ value })),
    )
    await sleep(20)
  }
  expect(output).toContain('cannot be written')
  expect(output).toContain('Check that the disk has free space')
  await using _ = await startWorker(cluster, sales(), { stateDir })
  expect(await results(cluster, all.length)).toEqual(expected(all))
})

it('two workers share the tasks, and a third one gets some of them', async () => {
  await using cluster = await salesCluster()
  const stateDir = await stateFolder()
  await using first = await startWorker(cluster, sales(), { stateDir })
  await using second = await startWorker(cluster, sales(), { stateDir })
  const workers = [first, second]
  const shares = (): number[] => workers.map(({ tasks }) => tasks.length).sort((a, b) => a - b)
  await expect.poll(shares).toEqual([3, 4])
  const all = someSales(300)
  await cluster.send(
    'sales',
    all.map((value) => ({ value })),
  )
  await using third = await startWorker(cluster, sales(), { stateDir })
  workers.push(third)
  await expect.poll(shares).toEqual([2, 2, 3])
  const more = someSales(300, 300)
  await cluster.send(
    'sales',
    more.map((value) => ({ value })),
  )
  expect(await results(cluster, 600)).toEqual(expected([...all, ...more]))
})
