// Which systems are compared, and at which durability.

/** The settings that give a system the durability that the other one has by default. */
export const OTHER_DURABILITY = {
  Millrace: { name: 'Millrace without fsync', lines: ['flush.mode=pagecache'] },
  before: { name: 'before without fsync', lines: ['flush.mode=pagecache'] },
  Kafka: { name: 'Kafka with fsync', lines: ['log.flush.interval.messages=1'] },
} as const

export type Product = keyof typeof OTHER_DURABILITY
export type SystemName = Product | (typeof OTHER_DURABILITY)[Product]['name']

/** The systems that are compared with each other. */
export const PAIRS = {
  'Both sync': ['Millrace', 'Kafka with fsync'],
  'Neither syncs': ['Millrace without fsync', 'Kafka'],
  'Defaults, only Millrace syncs': ['Millrace', 'Kafka'],
  'Before, with fsync': ['Millrace', 'before'],
  'Before, without fsync': ['Millrace without fsync', 'before without fsync'],
} as const satisfies Record<string, readonly [own: SystemName, other: SystemName]>
