import { bytes, int16, int32, message, type TypeOf, uuid } from '@millrace/codec'
import { api } from '@millrace/protocol'
import type { Replicas } from '../../types.ts'

/** A private API key, the next one after that of `ShareStateApi`. */
const COMMON = { key: 10_001, versions: [0, 0], flexible: 0 } as const

const request = message({
  ...COMMON,
  name: 'AppendDeadLettersRequest',
  fields: { topicId: uuid, partition: int32, batch: bytes },
})
const response = message({ ...COMMON, name: 'AppendDeadLettersResponse', fields: { errorCode: int16 } })

/** Sends one record batch to the leader of a dead letter partition, which responds when it is committed. */
export const AppendDeadLettersApi = api(request, response)

export function appendDeadLetters(
  replicas: Replicas,
  { topicId, partition, batch }: TypeOf<typeof request>,
  respond: (result: TypeOf<typeof response>) => void,
): void {
  const replica = replicas.findById(topicId, partition)
  if (typeof replica === 'number') return respond({ errorCode: replica })
  // Copy the batch out of the network frame, because the replica may keep a reference to the batch.
  replica.produced.append(new Uint8Array(batch), -1, (errorCode) => respond({ errorCode }))
}
