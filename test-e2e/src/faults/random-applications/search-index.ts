import { ARCHIVE } from './application.ts'
import { CONVERTER, topicOf } from './connectors.ts'
import type { TextRow, World } from './dialect.ts'
import type { Replay } from './replay.ts'
import type { Workers } from './workers.ts'

const MAX_DOCUMENTS = 1_000_000

interface Hit {
  readonly _id: string
  readonly _source: { readonly body?: string | null }
}

/** A sink that indexes the table `archive` in OpenSearch. */
export class SearchIndex {
  private readonly world: World
  private readonly workers: Workers
  private readonly url: string

  constructor(world: World, workers: Workers, url: string) {
    this.world = world
    this.workers = workers
    this.url = url
  }

  async create(): Promise<void> {
    await this.search('PUT', '', { settings: { max_result_window: MAX_DOCUMENTS }, mappings: { dynamic: false } })
    await this.workers.ask('PUT', `/connectors/${this.world.name}-search/config`, {
      ...CONVERTER,
      'connector.class': 'elasticsearch-sink',
      'connection.url': this.url,
      topics: topicOf(this.world, ARCHIVE),
      'schema.ignore': 'true',
      'behavior.on.null.values': 'delete',
      transforms: 'row',
      'transforms.row.type': 'ExtractNewRecordState',
      // The source writes truncate events, which the transform rejects without a mode.
      'transforms.row.delete.tombstone.handling.mode': 'tombstone',
    })
  }

  async delete(): Promise<void> {
    await this.workers.ask('DELETE', `/connectors/${this.world.name}-search`)
    await this.search('DELETE', '')
  }

  async differences(replay: Replay): Promise<readonly string[]> {
    const { world } = this
    const { actual, expected } = world.dialect.document
    await this.search('POST', '/_refresh')
    const { hits } = (await this.search('POST', '/_search', { size: MAX_DOCUMENTS })) as { hits: { hits: Hit[] } }
    const bodies = new Map(hits.hits.map(({ _id, _source: { body } }) => [_id, body && actual(body)]))
    const found: string[] = []
    await using sql = await world.connect('source')
    for (const { id, body } of await sql.query<TextRow>(`SELECT id, ${expected('body')} AS body FROM ${ARCHIVE}`)) {
      if (bodies.get(String(id)) !== body) found.push(`${id}: body is ${bodies.get(String(id))} instead of ${body}`)
      bodies.delete(String(id))
    }
    // Report surplus documents only if the topic has no truncate event. A repeated snapshot emits such an event, but
    // the event does not clear the index, so old documents may remain.
    if (replay.lines.get(topicOf(world, ARCHIVE))?.some((line) => line.includes('"op":"t"')) !== true)
      for (const id of bodies.keys()) found.push(`${id}: surplus`)
    return found.map((problem) => `index ${ARCHIVE} ${problem}`)
  }

  private async search(method: string, path: string, body?: object): Promise<unknown> {
    const content = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    const response = await fetch(`${this.url}/${topicOf(this.world, ARCHIVE)}${path}`, { method, ...content })
    if (!response.ok) throw new Error(`${method} ${response.url}: ${await response.text()}`)
    return response.json()
  }
}
