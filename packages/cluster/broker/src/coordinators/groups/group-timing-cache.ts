import { getOrInsert } from '@millrace/base'
import type { Properties } from '@millrace/settings'
import type { ClusterImage } from '@millrace/metadata'
import { brokerProperties } from '../../replicas/topic-settings.ts'

const NOTHING: Properties = new Map()

/** The sources of group settings. */
export interface GroupSettingsSource {
  readonly image: Pick<ClusterImage, 'configs'>
  readonly nodeId: number
  /** The settings from server.properties. */
  readonly file: Properties
}

/**
 * Caches each group's timeouts and intervals. Every heartbeat reads them, so changes apply from the next heartbeat. The
 * image replaces a settings object when it changes, so an identity check shows when to parse it again.
 */
export class GroupTimingCache<Times> {
  private readonly source: GroupSettingsSource
  private readonly parse: (group: Properties, broker: Properties) => Times
  private brokerOverrides: Properties | null = null
  private clusterDefaults: Properties | null = null
  private broker: Properties = NOTHING
  private parsed = new WeakMap<Properties, Times>()

  constructor(source: GroupSettingsSource, parse: (group: Properties, broker: Properties) => Times) {
    this.parse = parse
    this.source = source
  }

  of(groupId: string): Times {
    this.refresh()
    const settings = this.source.image.configs({ kind: 'group', name: groupId })
    const key = settings.size === 0 ? NOTHING : settings
    return getOrInsert(this.parsed, key, () => this.parse(key, this.broker))
  }

  private refresh(): void {
    const { image, nodeId, file } = this.source
    const brokerOverrides = image.configs({ kind: 'broker', name: String(nodeId) })
    const clusterDefaults = image.configs({ kind: 'broker', name: '' })
    if (brokerOverrides === this.brokerOverrides && clusterDefaults === this.clusterDefaults) return
    this.brokerOverrides = brokerOverrides
    this.clusterDefaults = clusterDefaults
    this.broker = brokerProperties(image, nodeId, file)
    this.parsed = new WeakMap()
  }
}
