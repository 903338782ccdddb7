import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, it } from 'vitest'
import { type Ended, run } from '../command.ts'

const cluster = await createTestCluster({ secured: false })
afterAll(() => cluster[Symbol.asyncDispose]())

function tool(line: string): Promise<Ended> {
  return run(['--kafka-tool', ...line.split(' '), `--bootstrap-server=INSIDE://${cluster.connection.bootstrap[0]}`])
}

it("kafka-topics creates, lists and describes topics in Kafka's layout", async () => {
  const create = 'kafka-topics --create --topic orders --partitions 2 --replication-factor 1 --config retention.ms=-1'
  expect(await tool(create)).toMatchObject({ code: 0, stdout: 'Created topic orders.\n' })
  expect(await tool(create)).toMatchObject({ code: 1 })
  expect(await tool(`${create} --if-not-exists`)).toMatchObject({ code: 0, stdout: '' })
  await tool('kafka-topics -create -topic orders-2 --partitions -1')
  expect((await tool('kafka-topics --list --exclude-internal')).stdout).toBe('orders\norders-2\n')
  expect((await tool('kafka-topics --describe --topic orders')).stdout.split('\n')).toEqual([
    expect.stringMatching(/^Topic: orders\t.*\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: retention.ms=-1$/),
    '\tTopic: orders\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1',
    '\tTopic: orders\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1',
    '',
  ])
})

it.each([
  ['kafka-broker-api-versions', 0, /\(id: 1 rack: null\) -> \(\n\tProduce\(0\): \d+ to \d+,/],
  ['kafka-cluster cluster-id', 0, /^Cluster ID: \S+\n$/],
  ['kafka-storage random-uuid', 0, /^[\w-]{22}\n$/],
  ['cub kafka-ready 1 60', 0, /^$/],
  ['cub kafka-ready 2 1', 1, /Fewer than 2 brokers/],
  ['kafka-topics --describe --topic none', 1, /does not exist/],
  ['kafka-topics --describe --topic none --if-exists', 0, /^$/],
  ['kafka-topics --delete --topic orders', 2, /--delete is not supported.*\nUse: millrace topic delete/],
  ['kafka-topics --list --zookeeper zk:2181', 2, /Use: --bootstrap-server/],
  ['kafka-topics --create --topic a --topic b', 2, /more than once/],
  ['kafka-topics --create --topic', 2, /--topic has no value/],
  ['kafka-topics --create --list', 2, /exactly one action/],
  ['kafka-storage format --add-scram x', 2, /millrace user add/],
  ['kafka-console-producer --topic orders', 2, /millrace produce/],
])('%s exits with %i', async (line, expected, output) => {
  const { code, stdout, stderr } = await tool(line)
  expect(stdout + stderr).toMatch(output)
  expect(code).toBe(expected)
})
