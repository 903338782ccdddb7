// The messages that classic consumers exchange.

/** A subscription in version 1 with user data. */
export function subscription(topics: readonly string[]): Uint8Array {
  return Uint8Array.from([0, 1, ...array(topics.map(text)), 0, 0, 0, 0, 0, 0, 0, 0])
}

/** Encodes a version 0 assignment. Unlike `assignmentOf`, it keeps topics whose partition list is empty. */
export function assignment(topics: Readonly<Record<string, readonly number[]>>): Uint8Array {
  const entries = Object.entries(topics).map(([topic, partitions]) => [...text(topic), ...array(partitions.map(int32))])
  return Uint8Array.from([0, 0, ...array(entries), ...NO_BYTES])
}

/** A subscription in version 1 with the owned partitions. */
export function subscriptionOf(
  topics: readonly string[],
  owned: Readonly<Record<string, readonly number[]>> = {},
): Uint8Array {
  return Uint8Array.from([0, 1, ...array(topics.map(text)), ...NO_BYTES, ...partitionsOf(owned)])
}

/** An assignment in version 0. */
export function assignmentOf(topics: Readonly<Record<string, readonly number[]>>): Uint8Array {
  return Uint8Array.from([0, 0, ...partitionsOf(topics), ...NO_BYTES])
}

/** Decodes the partitions of topic `t` from an assignment, or from a subscription if `what` is 'owned'. */
export function assigned(bytes: Uint8Array, what: 'assigned' | 'owned' = 'assigned'): number[] {
  if (bytes.length === 0) return []
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  // The owned partitions follow after the topic and the empty user data.
  const at = what === 'assigned' ? 2 : 2 + 4 + 3 + 4
  if (view.getInt32(at) === 0) return []
  return Array.from({ length: view.getInt32(at + 7) }, (_, index) => view.getInt32(at + 11 + 4 * index))
}

const NO_BYTES = [0xff, 0xff, 0xff, 0xff]

function partitionsOf(topics: Readonly<Record<string, readonly number[]>>): number[] {
  const named = Object.entries(topics).filter(([, partitions]) => partitions.length > 0)
  return array(named.map(([topic, partitions]) => [...text(topic), ...array(partitions.map(int32))]))
}

function text(value: string): number[] {
  return [value.length >> 8, value.length & 0xff, ...Array.from(value, (char) => char.charCodeAt(0))]
}

function int32(value: number): number[] {
  return [value >>> 24, (value >> 16) & 0xff, (value >> 8) & 0xff, value & 0xff]
}

function array(items: readonly (readonly number[])[]): number[] {
  return [...int32(items.length), ...items.flat()]
}
