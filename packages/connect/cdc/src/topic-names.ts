import { hash } from 'node:crypto'
import type { EventConfig } from './config.ts'
import { MAX_TOPIC_LENGTH, topicName } from './names.ts'
import { TableRecords } from './table-records.ts'
import type { Table } from './types.ts'

/** The field that names the table in a source partition. */
export const NAMED = 'topic_of_table'

type Path = Table['path']

/**
 * Gives each table a topic of its own. A topic name has `_` for each illegal character, as in Debezium, unless another
 * table would get the same name. It then has their code units, such as `_u4f1a`. Such choices are recorded, so that a
 * table keeps its topic.
 */
export class TopicNames {
  readonly records: TableRecords<string>
  private readonly config: EventConfig
  /** The table of each topic, as far as it is known. */
  private readonly owners = new Map<string, string>()

  constructor(config: EventConfig) {
    this.config = config
    this.records = new TableRecords(config['topic.prefix'], NAMED)
  }

  /** Names the topics of the existing tables. Returns the tables that have just left a name that they shared. */
  start(tables: readonly Path[]): readonly Path[] {
    for (const [table, topic] of this.records.all) this.owners.set(topic, table)
    const unrecorded = tables.filter((path) => !this.records.all.has(path.join('.')))
    const groups = [...Map.groupBy(unrecorded, (path) => topicName(this.fullName(path))).values()]
    const shared = groups.filter((group) => group.length > 1).flat()
    // Legal names come first, because they keep their topics.
    for (const path of unrecorded) if (this.isLegal(path)) this.of(path)
    for (const path of shared) if (!this.isLegal(path)) this.assign(path, this.distinctName(path))
    for (const path of unrecorded) this.of(path)
    return shared
  }

  of(path: Path): string {
    const table = path.join('.')
    const topic = this.records.all.get(table) ?? topicName(this.fullName(path))
    const owner = this.owners.get(topic)
    return owner === table ? topic : this.assign(path, owner === undefined ? topic : this.distinctName(path))
  }

  private assign(path: Path, topic: string): string {
    this.owners.set(topic, path.join('.'))
    if (topic !== this.fullName(path)) this.records.set(path.join('.'), topic)
    return topic
  }

  private distinctName(path: Path): string {
    const name = this.fullName(path)
    const escaped = name.replaceAll(/[^\w.-]/g, (unit) => `_u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
    if (escaped.length <= MAX_TOPIC_LENGTH && !this.owners.has(escaped)) return escaped
    const suffix = `_${hash('sha256', JSON.stringify(path)).slice(0, 12)}`
    return escaped.slice(0, MAX_TOPIC_LENGTH - suffix.length) + suffix
  }

  private isLegal(path: Path): boolean {
    return topicName(this.fullName(path)) === this.fullName(path)
  }

  private fullName(path: Path): string {
    return [this.config['topic.prefix'], ...path].join(this.config['topic.delimiter'])
  }
}
