// Exits with 1 unless all pods are ready and report that they can stop. Arguments: HOST:PORT of each pod's HTTP endpoint.
// Uses only Node, so that it works with the image of any release.
import http from 'node:http'
import https from 'node:https'
import { json } from 'node:stream/consumers'

const TIMEOUT_MS = 10_000

const print = (line) => process.stdout.write(`${line}\n`)

function readiness(client, url) {
  // Like the kubelet's probes, this sends nothing secret and does not verify the certificate.
  const options = { rejectUnauthorized: false, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }
  return new Promise((resolve, reject) => {
    client.get(url, options, (response) => resolve(json(response))).on('error', reject)
  })
}

async function check(pod) {
  try {
    // Try HTTPS, then HTTP. The chart's values cannot tell us which one the running pods use, because this upgrade may
    // be enabling TLS.
    const {
      ready,
      reasons,
      stopBlockers = [],
    } = await readiness(https, `https://${pod}/readyz`).catch(() => readiness(http, `http://${pod}/readyz`))
    const obstacles = ready ? stopBlockers : reasons
    const why = obstacles.map(({ message }) => message).join(' ')
    const canStop = ready && obstacles.length === 0
    print(canStop ? `${pod} is ready.` : `${pod} ${ready ? 'cannot stop' : 'is not ready'}: ${why}`)
    return canStop ? 'ready' : 'unready'
  } catch (error) {
    print(`${pod} does not respond: ${error.message}`)
    return error.code === 'ENOTFOUND' ? 'absent' : 'unready'
  }
}

const states = await Promise.all(process.argv.slice(1).map(check))
// Succeed if no pod exists yet, because Argo CD also runs this hook before the first installation.
if (states.every((state) => state === 'absent')) print('No pod is running, so the upgrade stops none.')
else if (states.some((state) => state !== 'ready')) {
  print('The upgrade was refused, because it would stop another pod. Repair the pods above, and upgrade again.')
  print('If this upgrade is the repair, run it with --no-hooks.')
  process.exitCode = 1
}
