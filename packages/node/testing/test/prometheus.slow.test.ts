// Runs the files in deploy/ in Prometheus. Skipped if Prometheus is not installed.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createTestCluster, freePorts, type TestCluster } from '../src/index.ts'
import { causeFailures, panels, queryOf } from './dashboard.ts'

const DEPLOY = fileURLToPath(new URL('../../../../deploy/', import.meta.url))
const isMissing = (program: string): boolean => spawnSync(program, ['--version']).error !== undefined

describe.skipIf(isMissing('promtool'))('the alert rules', () => {
  it.each([
    ['are valid', 'check', 'alerts.yaml'],
    ['fire when their cause is there, and not before', 'test', 'alerts.test.yaml'],
  ])('%s', (_, command, file) => {
    const { status, stdout, stderr } = spawnSync('promtool', [command, 'rules', join(DEPLOY, file)], {
      encoding: 'utf8',
    })
    expect({ status, output: stdout + stderr }).toMatchObject({ status: 0 })
  })
})

describe.skipIf(isMissing('prometheus'))('the dashboard with Prometheus', () => {
  let directory: string
  let cluster: TestCluster
  let prometheus: ChildProcess
  let url: string

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'millrace-prometheus-'))
    cluster = await createTestCluster({
      http: true,
      tieredStorage: true,
      properties: { 'group.lag.interval.ms': '50' },
    })
    await cluster.client.admin.createTopic({
      name: 't',
      partitions: 1,
      configs: { 'retention.ms': '3600000', 'remote.storage.enable': 'true' },
    })
    await cluster.client.producer().send({ topic: 't', value: 'v' })
    await cluster.client.admin.groups.alterOffsets('late', [{ topic: 't', partition: 0, offset: 0 }])
    await causeFailures(cluster)
    const [port] = await freePorts(1)
    url = `http://127.0.0.1:${port}`
    const targets = cluster.http.map((each) => new URL(each).host)
    const config = {
      global: { scrape_interval: '1s' },
      rule_files: [join(DEPLOY, 'alerts.yaml')],
      scrape_configs: [{ job_name: 'millrace', static_configs: [{ targets }] }],
    }
    // JSON is valid YAML.
    writeFileSync(join(directory, 'prometheus.yml'), JSON.stringify(config))
    const options = [`--config.file=${directory}/prometheus.yml`, `--storage.tsdb.path=${directory}/data`]
    prometheus = spawn('prometheus', [...options, `--web.listen-address=127.0.0.1:${port}`], { stdio: 'ignore' })
  })

  afterAll(async () => {
    const end = once(prometheus, 'exit')
    prometheus.kill()
    await end
    await cluster.close()
    rmSync(directory, { recursive: true })
  })

  /** Returns the dashboard panels that have a query with no result. */
  async function emptyPanels(): Promise<string[]> {
    const empty: string[] = []
    for (const { title, targets } of panels)
      for (const { expr } of targets) {
        const answer = await fetch(`${url}/api/v1/query?query=${encodeURIComponent(queryOf(expr))}`)
        const { error, data } = (await answer.json()) as { error?: string; data?: { result: readonly unknown[] } }
        if (data === undefined) throw new Error(`${title}: ${error}`)
        if (data.result.length === 0) empty.push(title)
      }
    return empty
  }

  it('every panel shows something, except that of rebalances, which did not happen', async () => {
    await expect.poll(emptyPanels, { interval: 500 }).toEqual(['Rebalances'])
  })
})
