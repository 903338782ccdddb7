import { bytes, field, proto, type TypeOf, uint32 } from './proto-message.ts'

/**
 * In both directions between a client inside of a node and another broker (`Hello.purpose` is `kafka`): a part of the bytes of Kafka's protocol, cut
 * anywhere. `taken` is how many bytes the sender has taken in since its last frame: the other side may send so many more.
 */
export const KafkaBytes = proto('KafkaBytes', { data: field(1, bytes), taken: field(2, uint32) })
export type KafkaBytes = TypeOf<typeof KafkaBytes>
