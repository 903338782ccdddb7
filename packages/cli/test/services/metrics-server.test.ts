import { expect, test } from 'vitest'
import { serveMetrics } from '../../src/serving/metrics-server.ts'
import { run } from '../command.ts'

test('the metrics server answers scrapes and probes, and a scheduler says that its port is taken', async () => {
  using server = await serveMetrics({ host: '127.0.0.1', port: 0 }, (into) => into.addAll('up', 'Up.', [[{}, 1]]))
  expect(await (await fetch(`${server.url}/metrics?a`)).text()).toMatch(/^up 1$[^]*^millrace_build_info/m)
  expect((await fetch(`${server.url}/livez`)).status).toBe(200)
  expect((await fetch(`${server.url}/other`)).status).toBe(404)
  const { host } = new URL(server.url)
  expect(await run(['scheduler', 'emails', '--listener', host, '--bootstrap', host])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Choose another address'),
  })
})
