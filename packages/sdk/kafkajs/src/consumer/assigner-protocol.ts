// Encodes and decodes Kafka's consumer protocol. The layout of version 0 is used whatever the version field says,
// because custom assigners put arbitrary numbers in that field.

/** Partitions by topic. */
export type Assignment = Record<string, number[]>

type Envelope = { version: number; userData: Buffer }
export type MemberMetadata = Envelope & { topics: string[] }
export type MemberAssignment = Envelope & { assignment: Assignment }

export interface ISerializer<Value> {
  /** Returns the bytes of a value in Kafka's consumer protocol. */
  encode(value: Value): Buffer
  /** Reads a value from the bytes that a member or its leader has sent. */
  decode(bytes: Buffer): Value | null
}

/** Encodes and decodes the subscriptions and assignments that group members exchange with the group leader. */
export const AssignerProtocol: {
  MemberMetadata: ISerializer<MemberMetadata>
  MemberAssignment: ISerializer<MemberAssignment>
} = {
  MemberMetadata: {
    encode: (metadata) => encode(metadata, metadata.topics.map(encodeString)),
    decode(bytes) {
      if (bytes.length === 0) return null
      const reader = new FieldReader(bytes)
      return { version: reader.int(2), topics: reader.list(() => reader.string()), userData: reader.userData() }
    },
  },
  MemberAssignment: {
    encode: (value) => encode(value, Object.entries(value.assignment).map(encodeTopic)),
    decode(bytes) {
      if (bytes.length === 0) return null
      const reader = new FieldReader(bytes)
      const topic = (): [string, number[]] => [reader.string(), reader.list(() => reader.int(4))]
      return { version: reader.int(2), assignment: Object.fromEntries(reader.list(topic)), userData: reader.userData() }
    },
  },
}

function encode({ version, userData }: Envelope, topics: readonly Buffer[]): Buffer {
  const data = Buffer.from(userData ?? '')
  const length = encodeInt(4, userData === null ? -1 : data.length)
  return Buffer.concat([encodeInt(2, version), encodeInt(4, topics.length), ...topics, length, data])
}

function encodeTopic([topic, partitions]: [string, number[]]): Buffer {
  return Buffer.concat([encodeString(topic), ...[partitions.length, ...partitions].map((value) => encodeInt(4, value))])
}

function encodeString(text: string): Buffer {
  return Buffer.concat([encodeInt(2, Buffer.byteLength(text)), Buffer.from(text)])
}

function encodeInt(size: number, value: number): Buffer {
  const bytes = Buffer.alloc(size)
  bytes.writeIntBE(value, 0, size)
  return bytes
}

/** Reads consumer protocol fields from a buffer. Throws `RangeError` if the buffer ends within a number. */
class FieldReader {
  private rest: Buffer

  constructor(bytes: Buffer) {
    this.rest = bytes
  }

  int(size: number): number {
    return this.take(size).readIntBE(0, size)
  }

  string(): string {
    return this.take(Math.max(0, this.int(2))).toString()
  }

  list<T>(item: () => T): T[] {
    const items: T[] = []
    for (let left = this.int(4); left > 0; left--) items.push(item())
    return items
  }

  /** Reads the user data. As in KafkaJS, the result is null if there is none, despite the declared type. */
  userData(): Buffer {
    const length = this.int(4)
    return (length < 0 ? null : this.take(length)) as Buffer
  }

  private take(size: number): Buffer {
    const bytes = this.rest.subarray(0, size)
    this.rest = this.rest.subarray(size)
    return bytes
  }
}
