// The rules by which brokers, the console and SQL queries decide that a record does not belong in its topic.
import type { SchemaKey } from './wire-format.ts'

/** The keys or the values of a topic, and how their subject is named. */
export interface SubjectRule {
  readonly topic: string
  readonly part: 'key' | 'value'
  readonly strategy: 'topic' | 'record' | 'topic-record' | null
}

/** Returns the subject under which the schema of a record with this name must be registered. */
export function expectedSubject({ topic, part, strategy }: SubjectRule, recordName: string): string {
  if (strategy === 'record') return recordName
  return `${topic}-${strategy === 'topic' ? part : recordName}`
}

export function noSchemaReason(part: SubjectRule['part']): string {
  return `the ${part} has no schema ID`
}

/** The reason is the same whether or not the schema exists, because its reader may have no access to its subject. */
export function unregisteredReason(rule: SubjectRule, key: SchemaKey): string {
  return `the ${rule.part} has schema ${key}, which is not registered under subject ${expectedSubject(rule, '<record name>')}`
}
