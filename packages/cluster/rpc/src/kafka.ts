// Tunnels the Kafka protocol between a node's internal client and another node, like a TCP connection.
import { bytes, field, proto, type TypeOf, uint32 } from './proto-message.ts'

/**
 * A chunk of the Kafka protocol stream between a node's internal client and another broker (`Hello.purpose` is
 * `kafka`). It is sent in both directions, and the stream may be split anywhere.
 */
export const KafkaBytes = proto('KafkaBytes', {
  data: field(1, bytes),
  /** Flow control credit: the bytes consumed since the last message. The other side may send that many more. */
  taken: field(2, uint32),
})
export type KafkaBytes = TypeOf<typeof KafkaBytes>
