// `millrace migrate` copies topics and group offsets unchanged, but each copy has a new topic ID. The commits of a migrated application still name
// the former IDs, and would look like those of topics that were deleted and recreated.
import { MillraceError } from '@millrace/base'
import { type Client, type NewOffset, type TopicOrigin, topicOrigin } from '@millrace/client'
import { aboutIn, metadataOf, timesIn } from './offset-metadata.ts'

/** Which topics of another cluster the topics of an application are copies of. Local state is not translated: it is restored from the copies. */
export class TopicOrigins {
  private readonly client: Client
  private readonly application: string
  private readonly origins = new Map<string, Promise<TopicOrigin | null>>()

  constructor(client: Client, application: string) {
    this.client = client
    this.application = application
  }

  /** The ID that a topic had before a migration; null if it is no copy. Only a migrated application needs `DescribeConfigs` on its inputs for this. */
  async formerId(topic: string): Promise<string | null> {
    if ((await this.originOf(`${this.application}-topology`)) === null) return null
    return (await this.originOf(topic))?.topicId ?? null
  }

  /** The commit with the present ID of its topic, if it names the former one. Otherwise the same object. */
  async translate<Commit extends NewOffset>(commit: Commit, topicId: string): Promise<Commit> {
    const about = aboutIn(commit)
    if ((about.id ?? topicId) === topicId || about.id !== (await this.formerId(commit.topic))) return commit
    return { ...commit, metadata: metadataOf(timesIn(commit), { ...about, id: topicId }) }
  }

  /** Rejects with a retriable error while an internal topic is still copied: only its promotion shows that it lacks no record. */
  async checkPromoted(topics: readonly string[]): Promise<void> {
    for (const topic of topics)
      if ((await this.originOf(topic))?.isPromoted === false)
        throw new MillraceError('REQUEST_REFUSED', `The task waits until the mirror topic ${topic} is promoted.`, {
          retriable: true,
          fix: 'Stop the workers on the source cluster, and run: millrace migrate promote',
        })
  }

  private originOf(topic: string): Promise<TopicOrigin | null> {
    const origin = this.origins.get(topic) ?? this.read(topic)
    this.origins.set(topic, origin)
    return origin
  }

  private async read(topic: string): Promise<TopicOrigin | null> {
    const settings = new Map((await this.client.admin.topicConfigs(topic)).map(({ name, value }) => [name, value]))
    return topicOrigin(settings)
  }
}
