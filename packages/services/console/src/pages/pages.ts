import { ACCESS_CHANGES } from './access/access-changes.ts'
import { accessPage } from './access/access-page.ts'
import { brokerPage } from './brokers/broker-page.ts'
import { brokersPage } from './brokers/brokers-page.ts'
import { BROKER_CHANGES } from './brokers/moves/move-changes.ts'
import { changesPage } from './changes/changes-page.ts'
import { clientsPage } from './clients/clients-page.ts'
import { setQuota } from './clients/quota-panel.ts'
import { deadLettersPage } from './dead-letters/dead-letters-page.ts'
import { DEAD_LETTER_CHANGES } from './dead-letters/send-back.ts'
import { deadLetterTopicsPage } from './dead-letters/topics-page.ts'
import { findPage } from './find/find-page.ts'
import { deleteGroup, moveGroup } from './groups/group-changes.ts'
import { groupPage } from './groups/group-page.ts'
import { groupsPage } from './groups/groups-page.ts'
import { releaseRetries } from './groups/retries.ts'
import { overviewPage } from './overview/overview-page.ts'
import { migrationPage } from './migration/migration-page.ts'
import type { Change, Page } from './page.ts'
import { changeConnector } from './pipeline/connector-actions.ts'
import { connectorPage, pipelinePage, taskPage } from './pipeline/pipeline-page.ts'
import { queryPage, queryRowsPage, startQuery } from './query/query-page.ts'
import { restorePointsPage } from './restore-points/restore-points-page.ts'
import { undeleteTopic } from './restore-points/undelete.ts'
import { schemasPage } from './schemas/schemas-page.ts'
import { subjectPage } from './schemas/subject-page.ts'
import { TOPIC_CHANGES, TOPIC_PAGES } from './topic/topic-pages.ts'
import { topicsPage } from './topics/topics-page.ts'

export const PAGES: readonly Page[] = [
  overviewPage,
  topicsPage,
  ...TOPIC_PAGES,
  groupsPage,
  groupPage,
  pipelinePage,
  connectorPage,
  taskPage,
  deadLetterTopicsPage,
  deadLettersPage,
  schemasPage,
  subjectPage,
  queryPage,
  queryRowsPage,
  findPage,
  brokersPage,
  brokerPage,
  clientsPage,
  restorePointsPage,
  changesPage,
  accessPage,
  migrationPage,
]

export const CHANGES: readonly Change[] = [
  ...TOPIC_CHANGES,
  undeleteTopic,
  startQuery,
  moveGroup,
  deleteGroup,
  releaseRetries,
  changeConnector,
  ...DEAD_LETTER_CHANGES,
  ...BROKER_CHANGES,
  setQuota,
  ...ACCESS_CHANGES,
]
