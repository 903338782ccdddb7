// The tests in this directory use nothing but Kafka's protocol, so they run against every broker: a test cluster inside
// this process, or the cluster named by MILLRACE_TEST_BOOTSTRAP=host:port,…
import type { Client, ClientOptions, ConnectionOptions } from '@millrace/client'
import { afterAll } from 'vitest'
import { createTestCluster, type TestCluster } from '../../../../node/testing/src/index.ts'
import { QUICK_COORDINATORS, quickClient } from '../../../../node/testing/test/quick-groups.ts'

const given = process.env['MILLRACE_TEST_BOOTSTRAP']?.split(',') ?? null
let made = 0

export interface Target {
  readonly connection: ConnectionOptions
  readonly client: Client
  /** The in-process cluster, or null for an external cluster, whose nodes cannot be killed. */
  readonly cluster: TestCluster | null
  /** Creates a topic that no other test uses, and deletes it at the end. */
  newTopic(partitions?: number, configs?: Readonly<Record<string, string>>): Promise<string>
  /** A name that no other test uses, for a group or a topic that the test creates itself. */
  newName(): string
}

/** Connects to the cluster under test. Call it at the top of a test file: `const target = await connectTarget()`. */
export async function connectTarget(options: Omit<ClientOptions, 'bootstrap'> = {}): Promise<Target> {
  const cluster = given === null ? await createTestCluster({ nodes: 3, properties: QUICK_COORDINATORS }) : null
  const connection = cluster?.connection ?? { bootstrap: given ?? [] }
  const client = quickClient({ metadataMaxAgeMs: 300, ...options, ...connection })
  const topics: string[] = []
  afterAll(async () => {
    if (cluster === null) for (const topic of topics) await client.admin.deleteTopic(topic)
    await client.close()
    await cluster?.close()
  })
  const newName = (): string => `client-test-${process.pid}-${Date.now()}-${made++}`
  return {
    connection,
    client,
    cluster,
    newName,
    newTopic: async (partitions = 1, configs = {}) => {
      const name = newName()
      await client.admin.createTopic({ name, partitions, configs })
      topics.push(name)
      return name
    },
  }
}
