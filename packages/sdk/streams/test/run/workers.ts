import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { App, RunOptions, Worker } from '@millrace/streams'
import { createTestCluster, type TestCluster, type TestClusterOptions } from '@millrace/testing'
import { onTestFinished } from 'vitest'
import { PROCESS } from '../../src/run/process-world.ts'
import { type FillDirectory, State } from '../../src/run/state/state.ts'
import { storedVersion } from '../../src/run/versions/stored-topology.ts'
import { connectionFor, LOG } from './application.ts'
import { quickenHeartbeats } from './heartbeats.ts'

/**
 * Starts a test cluster with small internal topics. The default of fifty partitions each would use half of a test's CPU
 * time.
 */
export function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const few = { 'offsets.topic.num.partitions': '3', 'transaction.state.log.num.partitions': '3' }
  return createTestCluster({ ...options, properties: { ...few, ...options.properties } })
}

/** A directory for the state, which is deleted after the test. */
export async function stateFolder(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'millrace-streams-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  return directory
}

export function openState(path: string, fill?: FillDirectory): Promise<State> {
  return State.open({ world: PROCESS, log: LOG }, path, fill)
}

/**
 * Starts a worker with a long session timeout, because other tests may starve the worker of CPU. Declare the worker
 * with `await using` after the cluster, so that the worker closes first.
 */
export async function startWorker(
  cluster: TestCluster,
  app: App,
  options: Partial<RunOptions> & Pick<RunOptions, 'stateDir'>,
): Promise<Worker> {
  const connection = await connectionFor(cluster, app, options)
  return quickenHeartbeats(await app.run({ ...connection, sessionTimeout: '30s', commitInterval: '20ms', ...options }))
}

/**
 * Waits until a topic has `count` records, reading each only once. `cluster.records` rereads the whole topic, which
 * would slow down a worker in another process.
 */
export async function untilRecords(cluster: TestCluster, topic: string, count: number): Promise<void> {
  const consumer = cluster.client.consumer({ assign: [{ topic }] })
  let left = count
  for await (const batch of consumer.batches()) if ((left -= batch.length) <= 0) return
}

/** Rewrites the stored description of an application's first version as a release before 0.3 stored it. */
export async function storeAsReleased(cluster: TestCluster, application: string): Promise<void> {
  const stored = await storedVersion(cluster.client, application)
  const value = JSON.stringify({ ...stored?.description, bypassed: undefined })
  await cluster.send(`${application}-topology`, [{ key: 'topology', value }])
}
