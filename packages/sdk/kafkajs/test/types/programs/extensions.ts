// Plug-ins, a subclass and test doubles. They are compiled, never run.
import {
  type Admin,
  AssignerProtocol,
  CompressionCodecs,
  CompressionTypes,
  type Consumer,
  type ICustomPartitioner,
  Kafka,
  type KafkaMessage,
  type Mechanism,
  type PartitionAssigner,
  type Producer,
  type ProducerConfig,
} from 'kafkajs'

CompressionCodecs[CompressionTypes.Snappy] = () => ({ decompress: async (bytes: Buffer) => bytes })

export const partitioner: ICustomPartitioner =
  () =>
  ({ message, partitionMetadata }) =>
    (message.key?.length ?? 0) % partitionMetadata.length

export const assigner: PartitionAssigner = ({ cluster }) => ({
  name: 'first-member',
  version: 1,
  protocol({ topics }) {
    const metadata = AssignerProtocol.MemberMetadata.encode({
      version: this.version,
      topics,
      userData: Buffer.alloc(0),
    })
    return { name: this.name, metadata }
  },
  async assign({ members, topics }) {
    const entries = topics.map(
      (topic) => [topic, cluster.findTopicPartitionMetadata(topic).map(({ partitionId }) => partitionId)] as const,
    )
    return members.slice(0, 1).map(({ memberId, memberMetadata }) => {
      const userData = AssignerProtocol.MemberMetadata.decode(memberMetadata)?.userData ?? Buffer.alloc(0)
      const assignment = Object.fromEntries(entries)
      return {
        memberId,
        memberAssignment: AssignerProtocol.MemberAssignment.encode({ version: 1, assignment, userData }),
      }
    })
  },
})

export const mechanism: Mechanism = {
  mechanism: 'TICKET',
  authenticationProvider: ({ host, logger, saslAuthenticate }) => ({
    async authenticate() {
      const ticket = await saslAuthenticate({
        request: { encode: () => Buffer.from(host) },
        response: { decode: (bytes) => bytes, parse: (bytes) => bytes.toString() },
      })
      if (typeof ticket === 'string') logger.debug(ticket, { host })
    },
  }),
}

export class IdempotentKafka extends Kafka {
  override producer(config?: ProducerConfig): Producer {
    return super.producer({ ...config, idempotent: true })
  }
}

export const message: KafkaMessage = { key: null, value: null, offset: '0', timestamp: '0', attributes: 0, size: 0 }

export function fakeKafka({ events, on, logger, transaction }: Producer, consumer: Consumer, admin: Admin): Kafka {
  const send = async (): Promise<never[]> => []
  const connect = async (): Promise<void> => undefined
  const producer = {
    events,
    on,
    logger,
    transaction,
    send,
    sendBatch: send,
    connect,
    disconnect: connect,
    isIdempotent: () => false,
  }
  admin.listTopics = async () => ['orders']
  return { producer: () => producer, consumer: () => consumer, admin: () => admin, logger }
}
