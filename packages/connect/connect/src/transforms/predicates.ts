import type { ConfigKeys } from '../config.ts'
import { isTombstone } from '../record.ts'
import { javaRegex } from './java-regex.ts'
import { KAFKA, type Predicate, type TransformClass } from './transformation.ts'

const PREDICATES = `${KAFKA}.predicates`

const TOPIC_NAME = {
  pattern: {
    type: 'STRING',
    importance: 'MEDIUM',
    doc: 'Selects a record if its whole topic name matches this Java regular expression.',
  },
} as const satisfies ConfigKeys

export const topicNameMatches: TransformClass<typeof TOPIC_NAME, Predicate> = {
  name: 'TopicNameMatches',
  package: PREDICATES,
  hasParts: false,
  config: TOPIC_NAME,
  create({ pattern }) {
    const regex = javaRegex(pattern, 'pattern')
    return ({ topic }) => regex.test(topic)
  },
}

export const recordIsTombstone: TransformClass<Record<string, never>, Predicate> = {
  name: 'RecordIsTombstone',
  package: PREDICATES,
  hasParts: false,
  config: {},
  create: () => isTombstone,
}

const HEADER_KEY = {
  name: { type: 'STRING', importance: 'MEDIUM', doc: 'Selects a record if it has a header of this name.' },
} as const satisfies ConfigKeys

export const hasHeaderKey: TransformClass<typeof HEADER_KEY, Predicate> = {
  name: 'HasHeaderKey',
  package: PREDICATES,
  hasParts: false,
  config: HEADER_KEY,
  create:
    ({ name }) =>
    ({ headers }) =>
      headers.some(({ key }) => key === name),
}

export const filter: TransformClass<Record<string, never>> = {
  name: 'Filter',
  package: KAFKA,
  hasParts: false,
  config: {},
  create: () => () => null,
}
