import { getOrInsert } from '@millrace/base'
import type { Config } from './config.ts'

/** An index, a data stream, or an alias of one. */
export interface Target {
  readonly name: string
  /** Data streams are append-only: documents are neither replaced nor deleted. */
  readonly isStream: boolean
}

/** Parses `topic:name` pairs. Throws if a pair is incomplete or a topic is mapped to two names. */
export function namesByTopic(pairs: readonly string[]): ReadonlyMap<string, string> {
  const names = new Map<string, string>()
  for (const pair of pairs) {
    const [topic = '', name = '', ...more] = pair.split(':').map((part) => part.trim())
    if (topic === '' || name === '' || more.length > 0) throw new Error(`"${pair}" must have the form topic:name.`)
    if (names.has(topic)) throw new Error(`The topic ${topic} has two names.`)
    names.set(topic, name)
  }
  return names
}

/** Whether topics without an explicitly mapped target go to data streams. */
function hasStreams(config: Config): boolean {
  return config['data.stream.type'].toLowerCase() !== 'none' && config['data.stream.dataset'] !== ''
}

/** Whether any records go to data streams. */
export function writesStreams(config: Config): boolean {
  return hasStreams(config) || config['external.resource.usage'].endsWith('datastream')
}

/** Chooses where the records of a topic go. */
export class Targets {
  private readonly config: Config
  private readonly given: ReadonlyMap<string, string>
  private readonly byTopic = new Map<string, Target>()
  /** The topic from which each name was derived. */
  private readonly origins = new Map<string, string>()

  constructor(config: Config) {
    this.config = config
    this.given = namesByTopic([...config['topic.index.map'], ...config['topic.to.external.resource.mapping']])
  }

  of(topic: string): Target {
    return getOrInsert(this.byTopic, topic, () => this.choose(topic))
  }

  private choose(topic: string): Target {
    const { config } = this
    const given = this.given.get(topic)
    if (given !== undefined) return { name: given, isStream: config['external.resource.usage'].endsWith('datastream') }
    const isStream = hasStreams(config)
    const name = isStream ? streamName(config, topic) : indexName(topic)
    const isDerived = !isStream || config['data.stream.namespace'].includes('${topic}')
    const other = isDerived ? getOrInsert(this.origins, name, () => topic) : topic
    if (other === topic) return { name, isStream }
    throw new Error(`The topics ${other} and ${topic} would share ${name}. Name their indices in topic.index.map.`)
  }
}

/** Converts a topic name to a valid index name: lowercase, at most 255 bytes, and no forbidden first character. */
export function indexName(topic: string): string {
  const name = topic.toLowerCase().slice(0, 255).replace(/^[-_]/, '')
  return name === '.' || name === '..' ? name.replaceAll('.', 'dot') : name
}

function streamName(config: Config, topic: string): string {
  const namespace = config['data.stream.namespace'].replace('${topic}', topic.toLowerCase().slice(0, 100))
  return `${config['data.stream.type'].toLowerCase()}-${config['data.stream.dataset']}-${namespace}`
}
