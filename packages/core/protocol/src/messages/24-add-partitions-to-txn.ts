import { array, bool, ignorable, int16, int32, int64, message, since, string, struct, until } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

const topics = array(struct({ name: string, partitions: array(int32) }))
const results = array(
  struct({
    name: string,
    resultsByPartition: array(struct({ partitionIndex: int32, partitionErrorCode: int16 })),
  }),
)

/**
 * Adds partitions to a transaction before records are sent to them. Clients use versions up to 3, which carry one
 * transaction. Later versions carry several transactions, and brokers use them to add or verify the partitions of
 * Produce requests (KIP-890).
 */
export const AddPartitionsToTxnRequest = message({
  key: 24,
  name: 'AddPartitionsToTxnRequest',
  versions: [0, 5],
  flexible: 3,
  fields: {
    transactions: since(
      4,
      array(struct({ transactionalId: string, producerId: int64, producerEpoch: int16, verifyOnly: bool, topics })),
      [],
    ),
    v3AndBelowTransactionalId: until(3, string, ''),
    v3AndBelowProducerId: until(3, int64, 0),
    v3AndBelowProducerEpoch: until(3, int16, 0),
    v3AndBelowTopics: until(3, topics, []),
  },
})
export type AddPartitionsToTxnRequest = TypeOf<typeof AddPartitionsToTxnRequest>

/** The response to {@link AddPartitionsToTxnRequest}, in the same version. */
export const AddPartitionsToTxnResponse = message({
  key: 24,
  name: 'AddPartitionsToTxnResponse',
  versions: [0, 5],
  flexible: 3,
  fields: {
    throttleTimeMs: int32,
    errorCode: ignorable(since(4, int16, 0)),
    resultsByTransaction: since(4, array(struct({ transactionalId: string, topicResults: results })), []),
    resultsByTopicV3AndBelow: until(3, results, []),
  },
})
export type AddPartitionsToTxnResponse = TypeOf<typeof AddPartitionsToTxnResponse>

/** The API of {@link AddPartitionsToTxnRequest} and {@link AddPartitionsToTxnResponse}. */
export const AddPartitionsToTxnApi = api(AddPartitionsToTxnRequest, AddPartitionsToTxnResponse)
