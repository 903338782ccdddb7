import { ErrorCode, type Uuid } from '@millrace/base'
import { memoryWorld, SeededRandom } from '@millrace/runtime'
import {
  type ControllerMachine,
  createControllerMachine,
  type RequestKind,
  type RequestOf,
  type ResponseOf,
} from '@millrace/metadata'
import { CreateTopicsApi } from '@millrace/protocol'
import { decode } from '@millrace/codec'
import { expect, test } from 'vitest'
import type { CoordinatorBroker } from '../../../src/coordinators/runtime/coordinator-runtime.ts'
import { InternalTopic } from '../../../src/coordinators/runtime/internal-topic.ts'
import type { ForwardRequest } from '../../../src/types.ts'

/** A controller with three running brokers. */
class Controller {
  readonly machine: ControllerMachine = createControllerMachine({
    random: new SeededRandom('internal topic'),
    properties: new Map(),
  })
  private index = 0

  constructor() {
    this.ask({ kind: 'formCluster', clusterId: 'c' })
    for (const brokerId of [1, 2, 3]) {
      const id = (first: string): Uuid => `${first}${'A'.repeat(19)}${brokerId}Q`
      this.ask({
        kind: 'registerBroker',
        brokerId,
        incarnationId: id('I'),
        rack: null,
        endpoints: [{ name: 'PEER', host: `b${brokerId}`, port: 1, securityProtocol: 'PLAINTEXT' }],
        directories: [id('D')],
        flushMode: 'fsync',
        protocolVersion: 3,
        previousBrokerEpoch: -1,
        damaged: [],
        generations: [],
        previousIsLive: false,
      })
      const state = { wantFence: false, wantShutdown: false, offlineDirectories: [] }
      this.ask({ kind: 'heartbeat', brokerId, brokerEpoch: this.index, appliedIndex: this.index, ...state })
    }
  }

  ask<K extends RequestKind>(request: RequestOf<K>): ResponseOf<K> {
    const { records, response } = this.machine.handle(request, 0)
    this.index++
    for (const record of records) this.machine.replay(record, this.index)
    return response
  }

  cordon(brokerId: number): void {
    const operations = [{ name: 'cordoned.log.dirs', operation: 'set', value: '*' }] as const
    const resources = [{ kind: 4, name: String(brokerId), operations }]
    this.ask({ kind: 'incrementalAlterConfigs', resources, validateOnly: false })
  }

  /** Creates the topics of a forwarded request, and returns their error codes. */
  create({ apiVersion, body }: ForwardRequest): readonly ErrorCode[] {
    const topics = decode(CreateTopicsApi.request, apiVersion, body).topics.map(
      ({ name, numPartitions: partitions, replicationFactor, configs }) => ({
        name,
        partitions,
        replicationFactor,
        assignments: [],
        configs,
      }),
    )
    return this.ask({ kind: 'createTopics', topics, validateOnly: false }).map(({ error }) => error)
  }
}

test.each([
  ['all brokers', [], 3],
  ['the two that take new partitions, if the third does not', [3], 2],
])('the topic of a coordinator gets replicas on %s', (_which, cordoned, replicas) => {
  const controller = new Controller()
  for (const id of cordoned) controller.cordon(id)
  const answers: ErrorCode[] = []
  const broker = {
    world: memoryWorld({ name: 'b1' }),
    image: controller.machine.image,
    config: { nodeId: 1, controllers: [1, 2, 3].map((id) => ({ id, address: { host: `b${id}`, port: 1 } })) },
    controller: { forward: (request: ForwardRequest) => void answers.push(...controller.create(request)) },
  } as unknown as CoordinatorBroker
  new InternalTopic(broker, { name: '__consumer_offsets', partitions: 50, replicas: 3, segmentBytes: 1 << 20 }).create()
  expect(answers).toEqual([ErrorCode.NONE])
  const partitions = controller.machine.image.topicByName('__consumer_offsets')?.partitions ?? []
  expect(new Set(partitions.map((partition) => partition.replicas.length))).toEqual(new Set([replicas]))
})
