interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** Returns the name of a partition as Kafka prints it, such as `orders-3`. */
export function partitionName({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

/**
 * Returns the key of a partition in maps and sets, such as `orders/3`. The format must not change, because streams
 * applications store offsets under these keys.
 */
export function partitionKey({ topic, partition }: TopicPartition): string {
  return `${topic}/${partition}`
}
