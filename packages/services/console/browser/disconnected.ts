const LABEL = 'Disconnected'

/**
 * Says that the page has lost its server. The old content stays, but faded and without its verdict, so that nobody
 * takes it for the present. The next page that is shown replaces all of this.
 */
export function markDisconnected(sinceMs: number): void {
  const main = document.getElementById('main')
  if (main === null || main.classList.contains('lost')) return
  const note = Object.assign(document.createElement('p'), { className: 'note err', role: 'alert' })
  const time = new Date(sinceMs).toISOString().slice(11, 19)
  note.textContent = `${LABEL}. The console has not answered since ${time} UTC, so this page may no longer be true.`
  main.prepend(note)
  main.classList.add('lost')
  document.title = `${LABEL} · ${document.title}`
}
