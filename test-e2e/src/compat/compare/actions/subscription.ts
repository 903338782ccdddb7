/** The subscription of a classic consumer (ConsumerProtocolSubscription, version 1). */
export function subscription(topics: readonly string[]): Uint8Array {
  const parts = [int16(1), int32(topics.length)]
  for (const topic of topics) parts.push(int16(topic.length), Buffer.from(topic))
  // No user data and no owned partitions.
  parts.push(int32(-1), int32(0))
  return Buffer.concat(parts)
}

function int16(value: number): Buffer {
  const bytes = Buffer.alloc(2)
  bytes.writeInt16BE(value)
  return bytes
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}
