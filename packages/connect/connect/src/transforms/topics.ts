import type { ConfigKeys } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { datePattern } from './java-dates.ts'
import { javaRegex, javaReplacement } from './java-regex.ts'
import { KAFKA, type TransformClass } from './transformation.ts'

const REGEX_ROUTER = {
  regex: {
    type: 'STRING',
    importance: 'HIGH',
    doc: 'Renames the topics whose whole name matches this Java regular expression.',
  },
  replacement: {
    type: 'STRING',
    importance: 'HIGH',
    doc: 'The new topic name, in which $1 stands for the first group of regex.',
  },
} as const satisfies ConfigKeys

export const regexRouter: TransformClass<typeof REGEX_ROUTER> = {
  name: 'RegexRouter',
  package: KAFKA,
  hasParts: false,
  config: REGEX_ROUTER,
  create({ regex, replacement }) {
    const whole = javaRegex(regex, 'regex')
    const text = javaReplacement(replacement, whole)
    return (record) => (whole.test(record.topic) ? { ...record, topic: record.topic.replace(whole, text) } : record)
  },
}

const TIMESTAMP_ROUTER = {
  'topic.format': {
    type: 'STRING',
    default: '${topic}-${timestamp}',
    importance: 'HIGH',
    doc: 'The new topic name. ${topic} stands for the old name, and ${timestamp} for the time of the record.',
  },
  'timestamp.format': {
    type: 'STRING',
    default: 'yyyyMMdd',
    importance: 'HIGH',
    doc: 'How ${timestamp} is written, as a Java date pattern in UTC.',
  },
} as const satisfies ConfigKeys

export const timestampRouter: TransformClass<typeof TIMESTAMP_ROUTER> = {
  name: 'TimestampRouter',
  package: KAFKA,
  hasParts: false,
  config: TIMESTAMP_ROUTER,
  create({ 'topic.format': format, 'timestamp.format': pattern }) {
    const dates = datePattern(pattern)
    return (record) => {
      const { topic, timestamp } = record
      if (timestamp === undefined)
        throw new DataError(`TimestampRouter cannot route a record of topic ${topic}: it has no timestamp`)
      const names = { topic, timestamp: dates.format(timestamp) }
      return {
        ...record,
        topic: format.replaceAll(/\$\{(topic|timestamp)\}/g, (_, variable: keyof typeof names) => names[variable]),
      }
    }
  },
}
