import type { Run, Suite, Peer, Trial } from './case.ts'
import { LONE_SEND } from './peers.ts'
import { linesOf } from './site.ts'

const CONFIGS = { 'retention.ms': '2592000000' }

function names({ site, n }: Trial): { readonly prefix: string; readonly all: string[] } {
  const prefix = `${site.name()}.`
  return { prefix, all: Array.from({ length: n }, (_, at) => `${prefix}${at}`) }
}

/** Creates topics of one partition, and reads their settings. */
const topics: Run = (trial) => {
  const [{ admin }, { all }] = [trial.site.client, names(trial)]
  trial.site.afterTrial(() => admin.deleteTopics(all))
  return trial.timed(async () => {
    await admin.createTopics(all.map((name) => ({ name, partitions: 1, configs: CONFIGS })))
    return (await admin.configs.describe(all.map((name) => ({ type: 'topic', name })))).length
  })
}

const groups: Run = async (trial) => {
  const [{ admin }, { all }, topic] = [trial.site.client, names(trial), await trial.site.topic()]
  return trial.timed(async () => {
    for (const group of all) await admin.groups.alterOffsets(group, [{ topic, partition: 0, offset: 0 }])
    const described = await admin.groups.describe((await admin.groups.list()).map(({ groupId }) => groupId))
    await admin.groups.deleteAll(all)
    return described.length
  })
}

const acls: Run = (trial) => {
  const [{ admin }, { all }] = [trial.site.client, names(trial)]
  const entries = all.map(
    (resourceName, at) =>
      ({ resourceType: 'topic', resourceName, principal: `User:u${at % 50}`, operation: 'read' }) as const,
  )
  return trial.timed(async () => {
    await admin.acls.create(entries)
    await admin.acls.list()
    return (await admin.acls.delete(entries)).flat().length
  })
}

function clusterFile({ site }: Trial, all: readonly string[]): string {
  const lines = all.map((name) => `  ${name}: { partitions: 1, configs: { retention.ms: 30d } }\n`)
  return site.file(`topics:\n${lines.join('')}`)
}

const plan: Run = async (trial) => {
  const { prefix, all } = names(trial)
  const file = clusterFile(trial, all)
  return linesOf(await trial.timed(() => trial.site.cli(['plan', file]))).filter((line) => line.includes(prefix)).length
}

const apply: Run = async (trial) => {
  const [{ admin }, { prefix, all }] = [trial.site.client, names(trial)]
  const file = clusterFile(trial, all)
  trial.site.afterTrial(() => admin.deleteTopics(all))
  await trial.timed(() => trial.site.cli(['apply', file, '--yes']))
  return (await admin.listTopics()).filter(({ name }) => name.startsWith(prefix)).length
}

const VALIDATING: Peer = {
  name: 'createTopics that only validates',
  async run(trial) {
    const wanted = names(trial).all.map((name) => ({ name, partitions: 1, configs: CONFIGS }))
    await trial.timed(() => trial.site.client.admin.createTopics(wanted, { validateOnly: true }))
    return wanted.length
  },
}

export const ADMIN: Suite = {
  settings: () => [
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users=User:ANONYMOUS',
  ],
  cases: [
    { name: 'admin, groups', via: 'library', items: 100, run: groups, peer: LONE_SEND },
    { name: 'admin, ACLs', via: 'library', items: 500, run: acls, peer: VALIDATING },
    { name: 'plan, new topics', via: 'CLI', items: 300, run: plan, peer: VALIDATING },
    { name: 'admin, topics', via: 'library', items: 50, run: topics, peer: LONE_SEND },
    { name: 'apply, new topics', via: 'CLI', items: 50, run: apply, peer: { name: 'the admin API', run: topics } },
  ],
}
