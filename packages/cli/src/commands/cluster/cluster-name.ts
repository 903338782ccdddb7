import { MillraceError } from '@millrace/base'
import type { Admin, ConfigEntry } from '@millrace/client'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { displayName, note, print, printJson } from '../../output.ts'

const SETTING = 'cluster.name'

/** Shows or changes the cluster name. An empty name reverts to the name in the nodes' properties files. */
export async function clusterName(next: string | undefined, options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const { clusterId } = await admin.describeCluster()
    const current = await readClusterName(admin)
    if (next !== undefined) await admin.configs.alter([{ type: 'broker', changes: { [SETTING]: next.trim() || null } }])
    const name = next === undefined ? current : next.trim() || (await readClusterName(admin, 'static'))
    if (options.json === true) printJson({ clusterId, name })
    else if (name !== null) print(`${displayName(name)}\n`)
    else note(`Cluster ${clusterId} has no name. To give it one, run: millrace cluster name NAME`)
  })
}

/** Returns the cluster name, or null if none is set. With `source`, considers only that config source. */
export async function readClusterName(admin: Admin, source?: ConfigEntry['source']): Promise<string | null> {
  const { controllerId } = await admin.describeCluster()
  const options = { documentation: false, synonyms: true, timeoutMs: 5_000 }
  const [settings] = await admin.configs.describe([{ type: 'broker', name: String(controllerId) }], options)
  const entry = settings?.find(({ name }) => name === SETTING)
  // A broker that does not support this setting either omits it or reports it as sensitive.
  if (entry === undefined || entry.sensitive)
    throw new MillraceError('REQUEST_REFUSED', 'This cluster cannot have a name: it runs Apache Kafka.', {
      fix: 'Upgrade all nodes of Millrace, or identify the cluster by the ID that millrace health prints.',
    })
  return entry.synonyms?.find((synonym) => source === undefined || synonym.source === source)?.value || null
}
