// Support: returns failed e-mails from the dead letter topic to their queue, like `millrace dead-letters send-back` or
// the console.
import { connectionOptions, createClient } from '@millrace/client'
import * as openTelemetry from '@opentelemetry/api'

/**
 * Sends the failed e-mails back to their queue and returns their count. It is safe to repeat, because the cluster
 * records which dead letters were sent back.
 */
export async function sendBack(propertiesFile: string): Promise<number> {
  const client = createClient({ ...(await connectionOptions(propertiesFile)), openTelemetry })
  try {
    const { sent, rejected } = await client.deadLetters.sendBack('emails.dead', { origin: 'emails' })
    if (rejected !== null) throw new Error(`${rejected.message}. ${rejected.fix}`)
    return sent
  } finally {
    await client.close()
  }
}
