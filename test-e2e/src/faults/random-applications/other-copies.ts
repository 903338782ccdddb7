import { queryOnce } from '../../harness/databases/connection.ts'
import { ARCHIVE } from './application.ts'
import { CONVERTER, targetConnection, topicOf } from './connectors.ts'
import type { Side, TextRow, World } from './dialect.ts'
import type { Replay } from './replay.ts'
import type { Workers } from './workers.ts'

const MAX_DOCUMENTS = 1_000_000

export interface OtherCopiesOptions {
  readonly world: World
  readonly workers: Workers
  /** The URL of OpenSearch, or null to index nothing. */
  readonly searchUrl: string | null
}

interface Hit {
  readonly _id: string
  readonly _source: { readonly body?: string | null }
}

/**
 * Two additional pipelines. In the first, a JDBC source and sink copy the table `ledger` to another table in the target
 * database. In the second, a sink indexes the table `archive` in OpenSearch.
 */
export class OtherCopies {
  private readonly options: OtherCopiesOptions

  constructor(options: OtherCopiesOptions) {
    this.options = options
  }

  async create(): Promise<void> {
    const { workers, searchUrl } = this.options
    for (const table of ['ledger', 'ledger_copy'])
      await this.query('target', `CREATE TABLE ${table} (id integer PRIMARY KEY, flags bit(12))`)
    if (searchUrl !== null)
      await this.search('PUT', '', { settings: { max_result_window: MAX_DOCUMENTS }, mappings: { dynamic: false } })
    for (const [name, config] of this.configs())
      await workers.ask('PUT', `/connectors/${name}/config`, { ...CONVERTER, ...config })
  }

  async addEntry(flags: number): Promise<void> {
    const bits = flags.toString(2).padStart(12, '0')
    await this.query('target', `INSERT INTO ledger SELECT COUNT(*) + 1, b'${bits}' FROM ledger`)
  }

  async differences(replay: Replay): Promise<readonly string[]> {
    const rows = await this.query(
      'target',
      'SELECT id FROM ledger l WHERE NOT EXISTS (SELECT 1 FROM ledger_copy c WHERE c.id = l.id AND c.flags = l.flags)',
    )
    const found = rows.map(({ id }) => `target ledger_copy ${id}: missing or different`)
    return this.options.searchUrl === null ? found : [...found, ...(await this.indexDifferences(replay))]
  }

  async delete(): Promise<void> {
    for (const [name] of this.configs()) await this.options.workers.ask('DELETE', `/connectors/${name}`)
    if (this.options.searchUrl !== null) await this.search('DELETE', '')
  }

  private async indexDifferences(replay: Replay): Promise<readonly string[]> {
    const { world } = this.options
    const { actual, expected } = world.dialect.document
    await this.search('POST', '/_refresh')
    const { hits } = (await this.search('POST', '/_search', { size: MAX_DOCUMENTS })) as { hits: { hits: Hit[] } }
    const bodies = new Map(hits.hits.map(({ _id, _source: { body } }) => [_id, body && actual(body)]))
    const found: string[] = []
    for (const { id, body } of await this.query('source', `SELECT id, ${expected('body')} AS body FROM ${ARCHIVE}`)) {
      if (bodies.get(String(id)) !== body) found.push(`${id}: body is ${bodies.get(String(id))} instead of ${body}`)
      bodies.delete(String(id))
    }
    // Report surplus documents only if the topic has no truncate event. A repeated snapshot emits such an event, but
    // the event does not clear the index, so old documents may remain.
    if (replay.lines.get(topicOf(world, ARCHIVE))?.some((line) => line.includes('"op":"t"')) !== true)
      for (const id of bodies.keys()) found.push(`${id}: surplus`)
    return found.map((problem) => `index ${ARCHIVE} ${problem}`)
  }

  private configs(): readonly (readonly [string, object])[] {
    const { world, searchUrl } = this.options
    const connection = targetConnection(world)
    const poll = {
      'connector.class': 'jdbc-source',
      ...connection,
      'table.whitelist': 'ledger',
      mode: 'incrementing',
      'incrementing.column.name': 'id',
      'poll.interval.ms': '1000',
      'topic.prefix': `${world.name}.`,
    }
    const copy = {
      'connector.class': 'jdbc-sink',
      ...connection,
      topics: `${world.name}.ledger`,
      'table.name.format': 'ledger_copy',
      'insert.mode': 'upsert',
      'pk.mode': 'record_value',
      'pk.fields': 'id',
    }
    const search = {
      'connector.class': 'elasticsearch-sink',
      'connection.url': searchUrl,
      topics: topicOf(world, ARCHIVE),
      'schema.ignore': 'true',
      'behavior.on.null.values': 'delete',
      transforms: 'row',
      'transforms.row.type': 'ExtractNewRecordState',
      'transforms.row.delete.tombstone.handling.mode': 'tombstone',
    }
    return Object.entries({ poll, copy, ...(searchUrl !== null && { search }) }).map(([name, config]) => [
      `${world.name}-${name}`,
      config,
    ])
  }

  private async query(side: Side, text: string): Promise<readonly TextRow[]> {
    return (await queryOnce(await this.options.world.connect(side), text)) as TextRow[]
  }

  private async search(method: string, path: string, body?: object): Promise<unknown> {
    const { world, searchUrl } = this.options
    const content = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    const response = await fetch(`${searchUrl}/${topicOf(world, ARCHIVE)}${path}`, { method, ...content })
    if (!response.ok) throw new Error(`${method} ${response.url}: ${await response.text()}`)
    return response.json()
  }
}
