// Adds and removes controllers in a running cluster with Kafka's own tool, kafka-metadata-quorum.
import { readFileSync, writeFileSync } from 'node:fs'
import type { Cluster } from '@millrace/chaos'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClusterView } from '../../src/harness/cluster/cluster-view.ts'
import { hasKafka, kafkaTool } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { prepareCluster } from '../../src/harness/cluster/local-cluster.ts'

const VOTERS = /^controller\.quorum\.voters=.*$/m

describe.skipIf(!hasKafka)('kafka-metadata-quorum', { timeout: 120_000 }, () => {
  let cluster: Cluster

  /** The first three nodes are the configured controllers. The fourth one knows only their addresses. */
  beforeAll(async () => {
    cluster = await prepareCluster(4)
    const first = cluster.nodes.slice(0, 3)
    const voters = first.map(({ id, peerPort }) => `${id}@127.0.0.1:${peerPort}`)
    const servers = first.map(({ peerPort }) => `127.0.0.1:${peerPort}`)
    for (const { id, configFile } of cluster.nodes) {
      const line =
        id === 4 ? `controller.quorum.bootstrap.servers=${servers.join()}` : `controller.quorum.voters=${voters.join()}`
      writeFileSync(configFile, readFileSync(configFile, 'utf8').replace(VOTERS, line))
    }
    await cluster.startAll()
  }, 60_000)

  afterAll(() => cluster?.close())

  async function quorum(...args: readonly string[]): Promise<string> {
    const { status, out, err } = await kafkaTool('metadata-quorum', [
      '--bootstrap-server',
      cluster.bootstrap.join(),
      ...args,
    ])
    expect({ status, err: status === 0 ? '' : `${out}${err}` }).toEqual({ status: 0, err: '' })
    return out
  }

  /** The rows of `describe --replication`: node id, directory id and status. */
  async function replicas(): Promise<readonly (readonly [id: number, directoryId: string, status: string])[]> {
    const rows = (await quorum('describe', '--replication')).trim().split('\n').slice(1)
    return rows
      .map((row) => row.trim().split(/\s+/))
      .map((cells) => [Number(cells[0]), cells[1] as string, cells.at(-1) as string] as const)
      .toSorted(([a], [b]) => a - b)
  }

  it('adds a controller by its properties file, and removes the active one', async () => {
    expect((await replicas()).map(([id, , status]) => status === 'Observer' && id)).toEqual([false, false, false, 4])
    await quorum('--command-config', cluster.node(4).configFile, 'add-controller')
    const added = await replicas()
    expect(added.filter(([, , status]) => status === 'Observer')).toEqual([])
    expect(await quorum('describe', '--status')).toContain(`CONTROLLER://127.0.0.1:${cluster.node(4).peerPort}`)

    const [leader, directoryId] = added.find(([, , status]) => status === 'Leader') ?? [0, '']
    await quorum('remove-controller', '--controller-id', String(leader), '--controller-directory-id', directoryId)
    expect((await replicas()).find(([id]) => id === leader)?.[2]).toBe('Observer')
    await new ClusterView(cluster).createTopic('after', [[1, 2, 3]])
  })
})
