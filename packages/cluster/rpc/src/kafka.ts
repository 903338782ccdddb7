// A client inside a node uses Kafka's protocol with another node, as over TCP.
import { bytes, field, proto, type TypeOf, uint32 } from './proto-message.ts'

/**
 * In both directions between a client inside a node and another broker (`Hello.purpose` is `kafka`): a chunk of the Kafka protocol stream, split
 * anywhere. `taken` is flow control credit: the bytes that the sender has consumed since its last frame.
 */
export const KafkaBytes = proto('KafkaBytes', {
  data: field(1, bytes),
  /** Flow control credit: the bytes consumed since the last message. The other side may send that many more. */
  taken: field(2, uint32),
})
export type KafkaBytes = TypeOf<typeof KafkaBytes>
