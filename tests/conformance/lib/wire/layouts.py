"""Layouts of the requests that `differential` and `rights` send, and the names of the error codes.

Facts of Kafka's protocol guide: a line that names the request, its key, its versions, the first one
that is flexible, and the one that a case sends if it names none; then what the request (>) and its
answer (<) hold. `[...]` is an array, `{...}` a struct, `?` what may be null, `=x` what is sent if a
case says nothing, `/7+` the versions that have the field, `#1` the number of its tag.
"""

REQUESTS = """
FindCoordinator 10 v0-6 flexible 3+ usual 6
  > Key:string/0-3 KeyType:i1/1+ CoordinatorKeys:[string]/4+
  < ThrottleTimeMs:i4/1+ ErrorCode:i2/0-3 ErrorMessage:?string/1-3 NodeId:i4/0-3 Host:string/0-3
    Port:i4/0-3 Coordinators:[Key:string NodeId:i4 Host:string Port:i4 ErrorCode:i2
    ErrorMessage:?string]/4+
JoinGroup 11 v0-9 flexible 6+ usual 9
  > GroupId:string SessionTimeoutMs:i4 RebalanceTimeoutMs:i4=-1/1+ MemberId:string
    GroupInstanceId:?string=null/5+ ProtocolType:string Protocols:[Name:string Metadata:bytes]
    Reason:?string=null/8+
  < ThrottleTimeMs:i4/2+ ErrorCode:i2 GenerationId:i4=-1 ProtocolType:?string=null/7+
    ProtocolName:?string Leader:string SkipAssignment:bool/9+ MemberId:string
    Members:[MemberId:string GroupInstanceId:?string=null/5+ Metadata:bytes]
SyncGroup 14 v0-5 flexible 4+ usual 5
  > GroupId:string GenerationId:i4 MemberId:string GroupInstanceId:?string=null/3+
    ProtocolType:?string=null/5+ ProtocolName:?string=null/5+ Assignments:[MemberId:string
    Assignment:bytes]
  < ThrottleTimeMs:i4/1+ ErrorCode:i2 ProtocolType:?string=null/5+ ProtocolName:?string=null/5+
    Assignment:bytes
Heartbeat 12 v0-4 flexible 4+ usual 4
  > GroupId:string GenerationId:i4 MemberId:string GroupInstanceId:?string=null/3+
  < ThrottleTimeMs:i4/1+ ErrorCode:i2
LeaveGroup 13 v0-5 flexible 4+ usual 5
  > GroupId:string MemberId:string/0-2 Members:[MemberId:string GroupInstanceId:?string=null
    Reason:?string=null/5+]/3+
  < ThrottleTimeMs:i4/1+ ErrorCode:i2 Members:[MemberId:string GroupInstanceId:?string
    ErrorCode:i2]/3+
OffsetCommit 8 v2-10 flexible 8+ usual 9
  > GroupId:string GenerationIdOrMemberEpoch:i4=-1 MemberId:string GroupInstanceId:?string=null/7+
    RetentionTimeMs:i8=-1/2-4 Topics:[Name:string/0-9 TopicId:uuid/10+ Partitions:[PartitionIndex:i4
    CommittedOffset:i8 CommittedLeaderEpoch:i4=-1/6+ CommittedMetadata:?string]]
  < ThrottleTimeMs:i4/3+ Topics:[Name:string/0-9 TopicId:uuid/10+ Partitions:[PartitionIndex:i4
    ErrorCode:i2]]
OffsetFetch 9 v1-10 flexible 6+ usual 9
  > GroupId:string/0-7 Topics:?[Name:string PartitionIndexes:[i4]]/0-7 Groups:[GroupId:string
    MemberId:?string=null/9+ MemberEpoch:i4=-1/9+ Topics:?[Name:string/8-9 TopicId:uuid/10+
    PartitionIndexes:[i4]]]/8+ RequireStable:bool/7+
  < ThrottleTimeMs:i4/3+ Topics:[Name:string Partitions:[PartitionIndex:i4 CommittedOffset:i8
    CommittedLeaderEpoch:i4=-1/5-7 Metadata:?string ErrorCode:i2]]/0-7 ErrorCode:i2/2-7
    Groups:[GroupId:string Topics:[Name:string/8-9 TopicId:uuid/10+ Partitions:[PartitionIndex:i4
    CommittedOffset:i8 CommittedLeaderEpoch:i4=-1 Metadata:?string ErrorCode:i2]] ErrorCode:i2]/8+
OffsetDelete 47 v0 flexible none usual 0
  > GroupId:string Topics:[Name:string Partitions:[PartitionIndex:i4]]
  < ErrorCode:i2 ThrottleTimeMs:i4 Topics:[Name:string Partitions:[PartitionIndex:i4 ErrorCode:i2]]
DescribeGroups 15 v0-6 flexible 5+ usual 6
  > Groups:[string] IncludeAuthorizedOperations:bool/3+
  < ThrottleTimeMs:i4/1+ Groups:[ErrorCode:i2 ErrorMessage:?string=null/6+ GroupId:string
    GroupState:string ProtocolType:string ProtocolData:string Members:[MemberId:string
    GroupInstanceId:?string=null/4+ ClientId:string ClientHost:string MemberMetadata:bytes
    MemberAssignment:bytes] AuthorizedOperations:i4=-2147483648/3+]
ListGroups 16 v0-5 flexible 3+ usual 5
  > StatesFilter:[string]/4+ TypesFilter:[string]/5+
  < ThrottleTimeMs:i4/1+ ErrorCode:i2 Groups:[GroupId:string ProtocolType:string
    GroupState:string/4+ GroupType:string/5+]
DeleteGroups 42 v0-3 flexible 2+ usual 2
  > GroupsNames:[string]
  < ThrottleTimeMs:i4 Results:[GroupId:string ErrorCode:i2 ErrorMessage:?string=null/3+]
ConsumerGroupHeartbeat 68 v0-1 flexible 0+ usual 1
  > GroupId:string MemberId:string MemberEpoch:i4 InstanceId:?string=null RackId:?string=null
    RebalanceTimeoutMs:i4=-1 SubscribedTopicNames:?[string] SubscribedTopicRegex:?string=null/1+
    ServerAssignor:?string=null TopicPartitions:?[TopicId:uuid Partitions:[i4]]
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string=null MemberId:?string=null MemberEpoch:i4
    HeartbeatIntervalMs:i4 Assignment:?{TopicPartitions:[TopicId:uuid Partitions:[i4]]}
ConsumerGroupDescribe 69 v0-1 flexible 0+ usual 1
  > GroupIds:[string] IncludeAuthorizedOperations:bool
  < ThrottleTimeMs:i4 Groups:[ErrorCode:i2 ErrorMessage:?string=null GroupId:string
    GroupState:string GroupEpoch:i4 AssignmentEpoch:i4 AssignorName:string Members:[MemberId:string
    InstanceId:?string=null RackId:?string=null MemberEpoch:i4 ClientId:string ClientHost:string
    SubscribedTopicNames:[string] SubscribedTopicRegex:?string=null
    Assignment:{TopicPartitions:[TopicId:uuid TopicName:string Partitions:[i4]]}
    TargetAssignment:{TopicPartitions:[TopicId:uuid TopicName:string Partitions:[i4]]}
    MemberType:i1=-1/1+] AuthorizedOperations:i4=-2147483648]
CreateTopics 19 v2-7 flexible 5+ usual 7
  > Topics:[Name:string NumPartitions:i4 ReplicationFactor:i2 Assignments:[PartitionIndex:i4
    BrokerIds:[i4]] Configs:[Name:string Value:?string]] timeoutMs:i4=60000 validateOnly:bool
  < ThrottleTimeMs:i4 Topics:[Name:string TopicId:uuid/7+ ErrorCode:i2 ErrorMessage:?string
    TopicConfigErrorCode:i2#0/5+ NumPartitions:i4=-1/5+ ReplicationFactor:i2=-1/5+
    Configs:?[Name:string Value:?string ReadOnly:bool ConfigSource:i1=-1 IsSensitive:bool]/5+]
DeleteTopics 20 v1-6 flexible 4+ usual 6
  > Topics:[Name:?string=null TopicId:uuid]/6+ TopicNames:[string]/0-5 TimeoutMs:i4
  < ThrottleTimeMs:i4 Responses:[Name:?string TopicId:uuid/6+ ErrorCode:i2
    ErrorMessage:?string=null/5+]
CreatePartitions 37 v0-3 flexible 2+ usual 3
  > Topics:[Name:string Count:i4 Assignments:?[BrokerIds:[i4]]] TimeoutMs:i4 ValidateOnly:bool
  < ThrottleTimeMs:i4 Results:[Name:string ErrorCode:i2 ErrorMessage:?string=null]
DeleteRecords 21 v0-2 flexible 2+ usual 2
  > Topics:[Name:string Partitions:[PartitionIndex:i4 Offset:i8]] TimeoutMs:i4
  < ThrottleTimeMs:i4 Topics:[Name:string Partitions:[PartitionIndex:i4 LowWatermark:i8
    ErrorCode:i2]]
ElectLeaders 43 v0-2 flexible 2+ usual 2
  > ElectionType:i1/1+ TopicPartitions:?[Topic:string Partitions:[i4]] TimeoutMs:i4=60000
  < ThrottleTimeMs:i4 ErrorCode:i2/1+ ReplicaElectionResults:[Topic:string
    PartitionResult:[PartitionId:i4 ErrorCode:i2 ErrorMessage:?string]]
AlterPartitionReassignments 45 v0-1 flexible 0+ usual 1
  > TimeoutMs:i4=60000 AllowReplicationFactorChange:bool=true/1+ Topics:[Name:string
    Partitions:[PartitionIndex:i4 Replicas:?[i4]]]
  < ThrottleTimeMs:i4 AllowReplicationFactorChange:bool=true/1+ ErrorCode:i2 ErrorMessage:?string
    Responses:[Name:string Partitions:[PartitionIndex:i4 ErrorCode:i2 ErrorMessage:?string]]
ListPartitionReassignments 46 v0 flexible 0+ usual 0
  > TimeoutMs:i4=60000 Topics:?[Name:string PartitionIndexes:[i4]]
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string Topics:[Name:string
    Partitions:[PartitionIndex:i4 Replicas:[i4] AddingReplicas:[i4] RemovingReplicas:[i4]]]
DescribeConfigs 32 v1-4 flexible 4+ usual 4
  > Resources:[ResourceType:i1 ResourceName:string ConfigurationKeys:?[string]] IncludeSynonyms:bool
    IncludeDocumentation:bool/3+
  < ThrottleTimeMs:i4 Results:[ErrorCode:i2 ErrorMessage:?string ResourceType:i1 ResourceName:string
    Configs:[Name:string Value:?string ReadOnly:bool ConfigSource:i1=-1 IsSensitive:bool
    Synonyms:[Name:string Value:?string Source:i1] ConfigType:i1/3+ Documentation:?string/3+]]
AlterConfigs 33 v0-2 flexible 2+ usual 2
  > Resources:[ResourceType:i1 ResourceName:string Configs:[Name:string Value:?string]]
    ValidateOnly:bool
  < ThrottleTimeMs:i4 Responses:[ErrorCode:i2 ErrorMessage:?string ResourceType:i1
    ResourceName:string]
IncrementalAlterConfigs 44 v0-1 flexible 1+ usual 1
  > Resources:[ResourceType:i1 ResourceName:string Configs:[Name:string ConfigOperation:i1
    Value:?string]] ValidateOnly:bool
  < ThrottleTimeMs:i4 Responses:[ErrorCode:i2 ErrorMessage:?string ResourceType:i1
    ResourceName:string]
ListConfigResources 74 v0-1 flexible 0+ usual 1
  > ResourceTypes:[i1]/1+
  < ThrottleTimeMs:i4 ErrorCode:i2 ConfigResources:[ResourceName:string ResourceType:i1=16/1+]
DescribeClientQuotas 48 v0-1 flexible 1+ usual 1
  > Components:[EntityType:string MatchType:i1 Match:?string] Strict:bool
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string Entries:?[Entity:[EntityType:string
    EntityName:?string] Values:[Key:string Value:f8]]
AlterClientQuotas 49 v0-1 flexible 1+ usual 1
  > Entries:[Entity:[EntityType:string EntityName:?string] Ops:[Key:string Value:f8 Remove:bool]]
    ValidateOnly:bool
  < ThrottleTimeMs:i4 Entries:[ErrorCode:i2 ErrorMessage:?string Entity:[EntityType:string
    EntityName:?string]]
DescribeQuorum 55 v0-2 flexible 0+ usual 2
  > Topics:[TopicName:string Partitions:[PartitionIndex:i4]]
  < ErrorCode:i2 ErrorMessage:?string/2+ Topics:[TopicName:string Partitions:[PartitionIndex:i4
    ErrorCode:i2 ErrorMessage:?string/2+ LeaderId:i4 LeaderEpoch:i4 HighWatermark:i8
    CurrentVoters:[ReplicaId:i4 ReplicaDirectoryId:uuid/2+ LogEndOffset:i8
    LastFetchTimestamp:i8=-1/1+ LastCaughtUpTimestamp:i8=-1/1+] Observers:[ReplicaId:i4
    ReplicaDirectoryId:uuid/2+ LogEndOffset:i8 LastFetchTimestamp:i8=-1/1+
    LastCaughtUpTimestamp:i8=-1/1+]]] Nodes:[NodeId:i4 Listeners:[Name:string Host:string
    Port:u2]]/2+
UpdateFeatures 57 v0-2 flexible 0+ usual 2
  > timeoutMs:i4=60000 FeatureUpdates:[Feature:string MaxVersionLevel:i2 AllowDowngrade:bool/0
    UpgradeType:i1=1/1+] ValidateOnly:bool/1+
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string Results:[Feature:string ErrorCode:i2
    ErrorMessage:?string]/0-1
UnregisterBroker 64 v0 flexible 0+ usual 0
  > BrokerId:i4
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string
UnregisterController 94 v0 flexible 0+ usual 0
  > ControllerId:i4
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string
AddRaftVoter 80 v0-1 flexible 0+ usual 1
  > ClusterId:?string TimeoutMs:i4 VoterId:i4 VoterDirectoryId:uuid Listeners:[Name:string
    Host:string Port:u2] AckWhenCommitted:bool=true/1+
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string
RemoveRaftVoter 81 v0 flexible 0+ usual 0
  > ClusterId:?string VoterId:i4 VoterDirectoryId:uuid
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string
DescribeLogDirs 35 v1-5 flexible 2+ usual 5
  > Topics:?[Topic:string Partitions:[i4]]
  < ThrottleTimeMs:i4 ErrorCode:i2/3+ Results:[ErrorCode:i2 LogDir:string Topics:[Name:string
    Partitions:[PartitionIndex:i4 PartitionSize:i8 OffsetLag:i8 IsFutureKey:bool]]
    TotalBytes:i8=-1/4+ UsableBytes:i8=-1/4+ IsCordoned:bool/5+]
DescribeProducers 61 v0 flexible 0+ usual 0
  > Topics:[Name:string PartitionIndexes:[i4]]
  < ThrottleTimeMs:i4 Topics:[Name:string Partitions:[PartitionIndex:i4 ErrorCode:i2
    ErrorMessage:?string=null ActiveProducers:[ProducerId:i8 ProducerEpoch:i4 LastSequence:i4=-1
    LastTimestamp:i8=-1 CoordinatorEpoch:i4 CurrentTxnStartOffset:i8=-1]]]
DescribeTopicPartitions 75 v0 flexible 0+ usual 0
  > Topics:[Name:string] ResponsePartitionLimit:i4=2000 Cursor:?{TopicName:string PartitionIndex:i4}
  < ThrottleTimeMs:i4 Topics:[ErrorCode:i2 Name:?string TopicId:uuid IsInternal:bool
    Partitions:[ErrorCode:i2 PartitionIndex:i4 LeaderId:i4 LeaderEpoch:i4=-1 ReplicaNodes:[i4]
    IsrNodes:[i4] EligibleLeaderReplicas:?[i4] LastKnownElr:?[i4] OfflineReplicas:[i4]]
    TopicAuthorizedOperations:i4=-2147483648] NextCursor:?{TopicName:string PartitionIndex:i4}
DescribeCluster 60 v0-2 flexible 0+ usual 2
  > IncludeClusterAuthorizedOperations:bool EndpointType:i1=1/1+ IncludeFencedBrokers:bool/2+
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string=null EndpointType:i1=1/1+ ClusterId:string
    ControllerId:i4=-1 Brokers:[BrokerId:i4 Host:string Port:i4 Rack:?string=null IsFenced:bool/2+]
    ClusterAuthorizedOperations:i4=-2147483648
Metadata 3 v0-13 flexible 9+ usual 13
  > Topics:?[TopicId:uuid/10+ Name:?string] AllowAutoTopicCreation:bool=true/4+
    IncludeClusterAuthorizedOperations:bool/8-10 IncludeTopicAuthorizedOperations:bool/8+
  < ThrottleTimeMs:i4/3+ Brokers:[NodeId:i4 Host:string Port:i4 Rack:?string=null/1+]
    ClusterId:?string=null/2+ ControllerId:i4=-1/1+ Topics:[ErrorCode:i2 Name:?string
    TopicId:uuid/10+ IsInternal:bool/1+ Partitions:[ErrorCode:i2 PartitionIndex:i4 LeaderId:i4
    LeaderEpoch:i4=-1/7+ ReplicaNodes:[i4] IsrNodes:[i4] OfflineReplicas:[i4]/5+]
    TopicAuthorizedOperations:i4=-2147483648/8+] ClusterAuthorizedOperations:i4=-2147483648/8-10
    ErrorCode:i2/13+
ListOffsets 2 v1-11 flexible 6+ usual 10
  > ReplicaId:i4 IsolationLevel:i1/2+ Topics:[Name:string Partitions:[PartitionIndex:i4
    CurrentLeaderEpoch:i4=-1/4+ Timestamp:i8]] TimeoutMs:i4/10+
  < ThrottleTimeMs:i4/2+ Topics:[Name:string Partitions:[PartitionIndex:i4 ErrorCode:i2
    Timestamp:i8=-1 Offset:i8=-1 LeaderEpoch:i4=-1/4+]]
OffsetForLeaderEpoch 23 v2-4 flexible 4+ usual 4
  > ReplicaId:i4=-2/3+ Topics:[Topic:string Partitions:[Partition:i4 CurrentLeaderEpoch:i4=-1
    LeaderEpoch:i4]]
  < ThrottleTimeMs:i4 Topics:[Topic:string Partitions:[ErrorCode:i2 Partition:i4 LeaderEpoch:i4=-1
    EndOffset:i8=-1]]
InitProducerId 22 v0-6 flexible 2+ usual 5
  > TransactionalId:?string TransactionTimeoutMs:i4 ProducerId:i8=-1/3+ ProducerEpoch:i2=-1/3+
    Enable2Pc:bool/6+ KeepPreparedTxn:bool/6+
  < ThrottleTimeMs:i4 ErrorCode:i2 ProducerId:i8=-1 ProducerEpoch:i2 OngoingTxnProducerId:i8=-1/6+
    OngoingTxnProducerEpoch:i2=-1/6+
AddPartitionsToTxn 24 v0-5 flexible 3+ usual 3
  > Transactions:[TransactionalId:string ProducerId:i8 ProducerEpoch:i2 VerifyOnly:bool
    Topics:[Name:string Partitions:[i4]]]/4+ TransactionalId:string/0-3 ProducerId:i8/0-3
    ProducerEpoch:i2/0-3 Topics:[Name:string Partitions:[i4]]/0-3
  < ThrottleTimeMs:i4 ErrorCode:i2/4+ Transactions:[TransactionalId:string Results:[Name:string
    Results:[PartitionIndex:i4 ErrorCode:i2]]]/4+ Results:[Name:string Results:[PartitionIndex:i4
    ErrorCode:i2]]/0-3
AddOffsetsToTxn 25 v0-4 flexible 3+ usual 3
  > TransactionalId:string ProducerId:i8 ProducerEpoch:i2 GroupId:string
  < ThrottleTimeMs:i4 ErrorCode:i2
EndTxn 26 v0-5 flexible 3+ usual 5
  > TransactionalId:string ProducerId:i8 ProducerEpoch:i2 Committed:bool
  < ThrottleTimeMs:i4 ErrorCode:i2 ProducerId:i8/5+ ProducerEpoch:i2/5+
WriteTxnMarkers 27 v1-2 flexible 1+ usual 1
  > Markers:[ProducerId:i8 ProducerEpoch:i2 TransactionResult:bool Topics:[Name:string
    PartitionIndexes:[i4]] CoordinatorEpoch:i4 TransactionVersion:i1/2+]
  < Markers:[ProducerId:i8 Topics:[Name:string Partitions:[PartitionIndex:i4 ErrorCode:i2]]]
TxnOffsetCommit 28 v0-6 flexible 3+ usual 5
  > TransactionalId:string GroupId:string ProducerId:i8 ProducerEpoch:i2 GenerationId:i4=-1/3+
    MemberId:string/3+ GroupInstanceId:?string=null/3+ Topics:[Name:string/0-5 TopicId:uuid/6+
    Partitions:[PartitionIndex:i4 CommittedOffset:i8 CommittedLeaderEpoch:i4=-1/2+
    CommittedMetadata:?string]]
  < ThrottleTimeMs:i4 Topics:[Name:string/0-5 TopicId:uuid/6+ Partitions:[PartitionIndex:i4
    ErrorCode:i2]]
DescribeTransactions 65 v0 flexible 0+ usual 0
  > TransactionalIds:[string]
  < ThrottleTimeMs:i4 TransactionStates:[ErrorCode:i2 TransactionalId:string TransactionState:string
    TransactionTimeoutMs:i4 TransactionStartTimeMs:i8 ProducerId:i8 ProducerEpoch:i2
    Topics:[Topic:string Partitions:[i4]]]
ListTransactions 66 v0-2 flexible 0+ usual 2
  > StateFilters:[string] ProducerIdFilters:[i8] DurationFilter:i8=-1/1+
    TransactionalIdPattern:?string=null/2+
  < ThrottleTimeMs:i4 ErrorCode:i2 UnknownStateFilters:[string]
    TransactionStates:[TransactionalId:string ProducerId:i8 TransactionState:string]
Produce 0 v3-13 flexible 9+ usual 12
  > TransactionalId:?string=null Acks:i2 TimeoutMs:i4 TopicData:[Name:string/0-12 TopicId:uuid/13+
    PartitionData:[Index:i4 Records:?bytes]]
  < Responses:[Name:string/0-12 TopicId:uuid/13+ PartitionResponses:[Index:i4 ErrorCode:i2
    BaseOffset:i8 LogAppendTimeMs:i8=-1 LogStartOffset:i8=-1/5+ RecordErrors:[BatchIndex:i4
    BatchIndexErrorMessage:?string=null]/8+ ErrorMessage:?string=null/8+
    CurrentLeader:{LeaderId:i4=-1 LeaderEpoch:i4=-1}#0/10+]] ThrottleTimeMs:i4
    NodeEndpoints:[NodeId:i4 Host:string Port:i4 Rack:?string=null]#0/10+
Fetch 1 v4-18 flexible 12+ usual 16
  > ClusterId:?string=null#0/12+ ReplicaId:i4=-1/0-14 ReplicaState:{ReplicaId:i4=-1
    ReplicaEpoch:i8=-1}#1/15+ MaxWaitMs:i4 MinBytes:i4 MaxBytes:i4=0x7fffffff IsolationLevel:i1
    SessionId:i4/7+ SessionEpoch:i4=-1/7+ Topics:[Topic:string/0-12 TopicId:uuid/13+
    Partitions:[Partition:i4 CurrentLeaderEpoch:i4=-1/9+ FetchOffset:i8 LastFetchedEpoch:i4=-1/12+
    LogStartOffset:i8=-1/5+ PartitionMaxBytes:i4 ReplicaDirectoryId:uuid#0/17+
    HighWatermark:i8=9223372036854775807#1/18+]] ForgottenTopicsData:[Topic:string/7-12
    TopicId:uuid/13+ Partitions:[i4]]/7+ RackId:string/11+
  < ThrottleTimeMs:i4 ErrorCode:i2/7+ SessionId:i4/7+ Responses:[Topic:string/0-12 TopicId:uuid/13+
    Partitions:[PartitionIndex:i4 ErrorCode:i2 HighWatermark:i8 LastStableOffset:i8=-1
    LogStartOffset:i8=-1/5+ DivergingEpoch:{Epoch:i4=-1 EndOffset:i8=-1}#0/12+
    CurrentLeader:{LeaderId:i4=-1 LeaderEpoch:i4=-1}#1/12+ SnapshotId:{EndOffset:i8=-1
    Epoch:i4=-1}#2/12+ AbortedTransactions:?[ProducerId:i8 FirstOffset:i8]
    PreferredReadReplica:i4=-1/11+ Records:?bytes]] NodeEndpoints:[NodeId:i4 Host:string Port:i4
    Rack:?string=null]#0/16+
DescribeUserScramCredentials 50 v0 flexible 0+ usual 0
  > Users:?[Name:string]
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string Results:[User:string ErrorCode:i2
    ErrorMessage:?string CredentialInfos:[Mechanism:i1 Iterations:i4]]
DescribeAcls 29 v1-3 flexible 2+ usual 3
  > ResourceTypeFilter:i1 ResourceNameFilter:?string PatternTypeFilter:i1=3 PrincipalFilter:?string
    HostFilter:?string Operation:i1 PermissionType:i1
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string Resources:[ResourceType:i1
    ResourceName:string PatternType:i1=3 Acls:[Principal:string Host:string Operation:i1
    PermissionType:i1]]
ApiVersions 18 v0-5 flexible 3+ usual 4
  > ClientSoftwareName:string/3+ ClientSoftwareVersion:string/3+ ClusterId:?string=null/5+
    NodeId:i4=-1/5+
  < ErrorCode:i2 ApiKeys:[ApiKey:i2 MinVersion:i2 MaxVersion:i2] ThrottleTimeMs:i4/1+
    SupportedFeatures:[Name:string MinVersion:i2 MaxVersion:i2]#0/3+
    FinalizedFeaturesEpoch:i8=-1#1/3+ FinalizedFeatures:[Name:string MaxVersionLevel:i2
    MinVersionLevel:i2]#2/3+ ZkMigrationReady:bool#3/3+
SaslHandshake 17 v0-1 flexible none usual 1
  > Mechanism:string
  < ErrorCode:i2 Mechanisms:[string]
CreateAcls 30 v1-3 flexible 2+ usual 3
  > Creations:[ResourceType:i1 ResourceName:string ResourcePatternType:i1=3 Principal:string
    Host:string Operation:i1 PermissionType:i1]
  < ThrottleTimeMs:i4 Results:[ErrorCode:i2 ErrorMessage:?string]
DeleteAcls 31 v1-3 flexible 2+ usual 3
  > Filters:[ResourceTypeFilter:i1 ResourceNameFilter:?string PatternTypeFilter:i1=3
    PrincipalFilter:?string HostFilter:?string Operation:i1 PermissionType:i1]
  < ThrottleTimeMs:i4 FilterResults:[ErrorCode:i2 ErrorMessage:?string MatchingAcls:[ErrorCode:i2
    ErrorMessage:?string ResourceType:i1 ResourceName:string PatternType:i1=3 Principal:string
    Host:string Operation:i1 PermissionType:i1]]
AlterReplicaLogDirs 34 v1-2 flexible 2+ usual 2
  > Dirs:[Path:string Topics:[Name:string Partitions:[i4]]]
  < ThrottleTimeMs:i4 Results:[TopicName:string Partitions:[PartitionIndex:i4 ErrorCode:i2]]
SaslAuthenticate 36 v0-2 flexible 2+ usual 2
  > AuthBytes:bytes
  < ErrorCode:i2 ErrorMessage:?string AuthBytes:bytes SessionLifetimeMs:i8/1+
AlterUserScramCredentials 51 v0 flexible 0+ usual 0
  > Deletions:[Name:string Mechanism:i1] Upsertions:[Name:string Mechanism:i1 Iterations:i4
    Salt:bytes SaltedPassword:bytes]
  < ThrottleTimeMs:i4 Results:[User:string ErrorCode:i2 ErrorMessage:?string]
CreateDelegationToken 38 v1-3 flexible 2+ usual 3
  > OwnerPrincipalType:?string=null/3+ OwnerPrincipalName:?string=null/3+
    Renewers:[PrincipalType:string PrincipalName:string] MaxLifetimeMs:i8=-1
  < ErrorCode:i2 PrincipalType:string PrincipalName:string TokenRequesterPrincipalType:string/3+
    TokenRequesterPrincipalName:string/3+ IssueTimestampMs:i8 ExpiryTimestampMs:i8 MaxTimestampMs:i8
    TokenId:string Hmac:bytes ThrottleTimeMs:i4
RenewDelegationToken 39 v1-2 flexible 2+ usual 2
  > Hmac:bytes RenewPeriodMs:i8=-1
  < ErrorCode:i2 ExpiryTimestampMs:i8 ThrottleTimeMs:i4
ExpireDelegationToken 40 v1-2 flexible 2+ usual 2
  > Hmac:bytes ExpiryTimePeriodMs:i8=-1
  < ErrorCode:i2 ExpiryTimestampMs:i8 ThrottleTimeMs:i4
DescribeDelegationToken 41 v1-3 flexible 2+ usual 3
  > Owners:?[PrincipalType:string PrincipalName:string]
  < ErrorCode:i2 Tokens:[PrincipalType:string PrincipalName:string
    TokenRequesterPrincipalType:string/3+ TokenRequesterPrincipalName:string/3+ IssueTimestamp:i8
    ExpiryTimestamp:i8 MaxTimestamp:i8 TokenId:string Hmac:bytes Renewers:[PrincipalType:string
    PrincipalName:string]] ThrottleTimeMs:i4
ShareGroupHeartbeat 76 v1 flexible 0+ usual 1
  > GroupId:string MemberId:string MemberEpoch:i4 RackId:?string=null
    SubscribedTopicNames:?[string]=null
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string=null MemberId:?string=null MemberEpoch:i4
    HeartbeatIntervalMs:i4 Assignment:?{TopicPartitions:[TopicId:uuid Partitions:[i4]]}
ShareGroupDescribe 77 v1 flexible 0+ usual 1
  > GroupIds:[string] IncludeAuthorizedOperations:bool
  < ThrottleTimeMs:i4 Groups:[ErrorCode:i2 ErrorMessage:?string=null GroupId:string
    GroupState:string GroupEpoch:i4 AssignmentEpoch:i4 AssignorName:string Members:[MemberId:string
    RackId:?string=null MemberEpoch:i4 ClientId:string ClientHost:string
    SubscribedTopicNames:[string] Assignment:{TopicPartitions:[TopicId:uuid TopicName:string
    Partitions:[i4]]}] AuthorizedOperations:i4=-2147483648]
ShareFetch 78 v1-2 flexible 0+ usual 2
  > GroupId:?string=null MemberId:?string ShareSessionEpoch:i4 MaxWaitMs:i4 MinBytes:i4
    MaxBytes:i4=0x7fffffff MaxRecords:i4 BatchSize:i4 ShareAcquireMode:i1/2+ IsRenewAck:bool/2+
    Topics:[TopicId:uuid Partitions:[PartitionIndex:i4 AcknowledgementBatches:[FirstOffset:i8
    LastOffset:i8 AcknowledgeTypes:[i1]]]] ForgottenTopicsData:[TopicId:uuid Partitions:[i4]]
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string=null AcquisitionLockTimeoutMs:i4
    Responses:[TopicId:uuid Partitions:[PartitionIndex:i4 ErrorCode:i2 ErrorMessage:?string=null
    AcknowledgeErrorCode:i2 AcknowledgeErrorMessage:?string=null CurrentLeader:{LeaderId:i4
    LeaderEpoch:i4} Records:?bytes AcquiredRecords:[FirstOffset:i8 LastOffset:i8 DeliveryCount:i2]]]
    NodeEndpoints:[NodeId:i4 Host:string Port:i4 Rack:?string=null]
ShareAcknowledge 79 v1-2 flexible 0+ usual 2
  > GroupId:?string=null MemberId:?string ShareSessionEpoch:i4 IsRenewAck:bool/2+
    Topics:[TopicId:uuid Partitions:[PartitionIndex:i4 AcknowledgementBatches:[FirstOffset:i8
    LastOffset:i8 AcknowledgeTypes:[i1]]]]
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string=null AcquisitionLockTimeoutMs:i4/2+
    Responses:[TopicId:uuid Partitions:[PartitionIndex:i4 ErrorCode:i2 ErrorMessage:?string=null
    CurrentLeader:{LeaderId:i4 LeaderEpoch:i4}]] NodeEndpoints:[NodeId:i4 Host:string Port:i4
    Rack:?string=null]
DescribeShareGroupOffsets 90 v0-1 flexible 0+ usual 1
  > Groups:[GroupId:string Topics:?[TopicName:string Partitions:[i4]]]
  < ThrottleTimeMs:i4 Groups:[GroupId:string Topics:[TopicName:string TopicId:uuid
    Partitions:[PartitionIndex:i4 StartOffset:i8 LeaderEpoch:i4 Lag:i8=-1/1+ ErrorCode:i2
    ErrorMessage:?string=null]] ErrorCode:i2 ErrorMessage:?string=null]
AlterShareGroupOffsets 91 v0 flexible 0+ usual 0
  > GroupId:string Topics:[TopicName:string Partitions:[PartitionIndex:i4 StartOffset:i8]]
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string=null Responses:[TopicName:string
    TopicId:uuid Partitions:[PartitionIndex:i4 ErrorCode:i2 ErrorMessage:?string=null]]
DeleteShareGroupOffsets 92 v0 flexible 0+ usual 0
  > GroupId:string Topics:[TopicName:string]
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string=null Responses:[TopicName:string
    TopicId:uuid ErrorCode:i2 ErrorMessage:?string=null]
StreamsGroupHeartbeat 88 v0-1 flexible 0+ usual 1
  > GroupId:string MemberId:string MemberEpoch:i4 EndpointInformationEpoch:i4
    InstanceId:?string=null RackId:?string=null RebalanceTimeoutMs:i4=-1 Topology:?{Epoch:i4
    Subtopologies:[SubtopologyId:string SourceTopics:[string] SourceTopicRegex:[string]
    StateChangelogTopics:[Name:string Partitions:i4 ReplicationFactor:i2 TopicConfigs:[Key:string
    Value:string]] RepartitionSinkTopics:[string] RepartitionSourceTopics:[Name:string Partitions:i4
    ReplicationFactor:i2 TopicConfigs:[Key:string Value:string]]
    CopartitionGroups:[SourceTopics:[i2] SourceTopicRegex:[i2] RepartitionSourceTopics:[i2]]]}
    ActiveTasks:?[SubtopologyId:string Partitions:[i4]]=null StandbyTasks:?[SubtopologyId:string
    Partitions:[i4]]=null WarmupTasks:?[SubtopologyId:string Partitions:[i4]]=null
    ProcessId:?string=null UserEndpoint:?{Host:string Port:u2} ClientTags:?[Key:string
    Value:string]=null TaskOffsets:?[SubtopologyId:string Partition:i4 Offset:i8]=null
    TaskEndOffsets:?[SubtopologyId:string Partition:i4 Offset:i8]=null ShutdownApplication:bool
  < ThrottleTimeMs:i4 ErrorCode:i2 ErrorMessage:?string=null MemberId:string MemberEpoch:i4
    HeartbeatIntervalMs:i4 AcceptableRecoveryLagLegacy:i4/0-0 TaskOffsetIntervalMs:i4
    AcceptableRecoveryLag:i8=-1/1+ Status:?[StatusCode:i1
    StatusDetail:string] ActiveTasks:?[SubtopologyId:string Partitions:[i4]]=null
    StandbyTasks:?[SubtopologyId:string Partitions:[i4]]=null WarmupTasks:?[SubtopologyId:string
    Partitions:[i4]]=null TopologyDescriptionRequired:bool/1+ EndpointInformationEpoch:i4
    PartitionsByUserEndpoint:?[UserEndpoint:{Host:string Port:u2} ActivePartitions:[Topic:string
    Partitions:[i4]] StandbyPartitions:[Topic:string Partitions:[i4]]]=null
StreamsGroupDescribe 89 v0-1 flexible 0+ usual 1
  > GroupIds:[string] IncludeAuthorizedOperations:bool IncludeTopologyDescription:bool/1+
  < ThrottleTimeMs:i4 Groups:[ErrorCode:i2 ErrorMessage:?string=null GroupId:string
    GroupState:string GroupEpoch:i4 AssignmentEpoch:i4 Topology:?{Epoch:i4
    Subtopologies:?[SubtopologyId:string SourceTopics:[string] RepartitionSinkTopics:[string]
    StateChangelogTopics:[Name:string Partitions:i4 ReplicationFactor:i2 TopicConfigs:[Key:string
    Value:string]] RepartitionSourceTopics:[Name:string Partitions:i4 ReplicationFactor:i2
    TopicConfigs:[Key:string Value:string]]]=null} Members:[MemberId:string MemberEpoch:i4
    InstanceId:?string=null RackId:?string=null ClientId:string ClientHost:string TopologyEpoch:i4
    ProcessId:string UserEndpoint:?{Host:string Port:u2} ClientTags:[Key:string Value:string]
    TaskOffsets:[SubtopologyId:string Partition:i4 Offset:i8] TaskEndOffsets:[SubtopologyId:string
    Partition:i4 Offset:i8] Assignment:{ActiveTasks:[SubtopologyId:string Partitions:[i4]]
    StandbyTasks:[SubtopologyId:string Partitions:[i4]] WarmupTasks:[SubtopologyId:string
    Partitions:[i4]]} TargetAssignment:{ActiveTasks:[SubtopologyId:string Partitions:[i4]]
    StandbyTasks:[SubtopologyId:string Partitions:[i4]] WarmupTasks:[SubtopologyId:string
    Partitions:[i4]]} IsClassic:bool] AuthorizedOperations:i4=-2147483648
    TopologyDescription:?{NeverSentWithoutAPlugin:i1}/1+ TopologyDescriptionStatus:i1/1+
    AssignorName:?string=null/1+]
"""

ERRORS = """
UNKNOWN_SERVER_ERROR=-1 NONE=0 OFFSET_OUT_OF_RANGE=1 CORRUPT_MESSAGE=2 UNKNOWN_TOPIC_OR_PARTITION=3
INVALID_FETCH_SIZE=4 LEADER_NOT_AVAILABLE=5 NOT_LEADER_OR_FOLLOWER=6 REQUEST_TIMED_OUT=7
BROKER_NOT_AVAILABLE=8 REPLICA_NOT_AVAILABLE=9 MESSAGE_TOO_LARGE=10 STALE_CONTROLLER_EPOCH=11
OFFSET_METADATA_TOO_LARGE=12 NETWORK_EXCEPTION=13 COORDINATOR_LOAD_IN_PROGRESS=14
COORDINATOR_NOT_AVAILABLE=15 NOT_COORDINATOR=16 INVALID_TOPIC_EXCEPTION=17 RECORD_LIST_TOO_LARGE=18
NOT_ENOUGH_REPLICAS=19 NOT_ENOUGH_REPLICAS_AFTER_APPEND=20 INVALID_REQUIRED_ACKS=21
ILLEGAL_GENERATION=22 INCONSISTENT_GROUP_PROTOCOL=23 INVALID_GROUP_ID=24 UNKNOWN_MEMBER_ID=25
INVALID_SESSION_TIMEOUT=26 REBALANCE_IN_PROGRESS=27 INVALID_COMMIT_OFFSET_SIZE=28
TOPIC_AUTHORIZATION_FAILED=29 GROUP_AUTHORIZATION_FAILED=30 CLUSTER_AUTHORIZATION_FAILED=31
INVALID_TIMESTAMP=32 UNSUPPORTED_SASL_MECHANISM=33 ILLEGAL_SASL_STATE=34 UNSUPPORTED_VERSION=35
TOPIC_ALREADY_EXISTS=36 INVALID_PARTITIONS=37 INVALID_REPLICATION_FACTOR=38
INVALID_REPLICA_ASSIGNMENT=39 INVALID_CONFIG=40 NOT_CONTROLLER=41 INVALID_REQUEST=42
UNSUPPORTED_FOR_MESSAGE_FORMAT=43 POLICY_VIOLATION=44 OUT_OF_ORDER_SEQUENCE_NUMBER=45
DUPLICATE_SEQUENCE_NUMBER=46 INVALID_PRODUCER_EPOCH=47 INVALID_TXN_STATE=48
INVALID_PRODUCER_ID_MAPPING=49 INVALID_TRANSACTION_TIMEOUT=50 CONCURRENT_TRANSACTIONS=51
TRANSACTION_COORDINATOR_FENCED=52 TRANSACTIONAL_ID_AUTHORIZATION_FAILED=53 SECURITY_DISABLED=54
OPERATION_NOT_ATTEMPTED=55 KAFKA_STORAGE_ERROR=56 LOG_DIR_NOT_FOUND=57 SASL_AUTHENTICATION_FAILED=58
UNKNOWN_PRODUCER_ID=59 REASSIGNMENT_IN_PROGRESS=60 DELEGATION_TOKEN_AUTH_DISABLED=61
DELEGATION_TOKEN_NOT_FOUND=62 DELEGATION_TOKEN_OWNER_MISMATCH=63
DELEGATION_TOKEN_REQUEST_NOT_ALLOWED=64 DELEGATION_TOKEN_AUTHORIZATION_FAILED=65
DELEGATION_TOKEN_EXPIRED=66 INVALID_PRINCIPAL_TYPE=67 NON_EMPTY_GROUP=68 GROUP_ID_NOT_FOUND=69
FETCH_SESSION_ID_NOT_FOUND=70 INVALID_FETCH_SESSION_EPOCH=71 LISTENER_NOT_FOUND=72
TOPIC_DELETION_DISABLED=73 FENCED_LEADER_EPOCH=74 UNKNOWN_LEADER_EPOCH=75
UNSUPPORTED_COMPRESSION_TYPE=76 STALE_BROKER_EPOCH=77 OFFSET_NOT_AVAILABLE=78 MEMBER_ID_REQUIRED=79
PREFERRED_LEADER_NOT_AVAILABLE=80 GROUP_MAX_SIZE_REACHED=81 FENCED_INSTANCE_ID=82
ELIGIBLE_LEADERS_NOT_AVAILABLE=83 ELECTION_NOT_NEEDED=84 NO_REASSIGNMENT_IN_PROGRESS=85
GROUP_SUBSCRIBED_TO_TOPIC=86 INVALID_RECORD=87 UNSTABLE_OFFSET_COMMIT=88
THROTTLING_QUOTA_EXCEEDED=89 PRODUCER_FENCED=90 RESOURCE_NOT_FOUND=91 DUPLICATE_RESOURCE=92
UNACCEPTABLE_CREDENTIAL=93 INCONSISTENT_VOTER_SET=94 INVALID_UPDATE_VERSION=95
FEATURE_UPDATE_FAILED=96 PRINCIPAL_DESERIALIZATION_FAILURE=97 SNAPSHOT_NOT_FOUND=98
POSITION_OUT_OF_RANGE=99 UNKNOWN_TOPIC_ID=100 DUPLICATE_BROKER_REGISTRATION=101
BROKER_ID_NOT_REGISTERED=102 INCONSISTENT_TOPIC_ID=103 INCONSISTENT_CLUSTER_ID=104
TRANSACTIONAL_ID_NOT_FOUND=105 FETCH_SESSION_TOPIC_ID_ERROR=106 INELIGIBLE_REPLICA=107
NEW_LEADER_ELECTED=108 OFFSET_MOVED_TO_TIERED_STORAGE=109 FENCED_MEMBER_EPOCH=110
UNRELEASED_INSTANCE_ID=111 UNSUPPORTED_ASSIGNOR=112 STALE_MEMBER_EPOCH=113
MISMATCHED_ENDPOINT_TYPE=114 UNSUPPORTED_ENDPOINT_TYPE=115 UNKNOWN_CONTROLLER_ID=116
UNKNOWN_SUBSCRIPTION_ID=117 TELEMETRY_TOO_LARGE=118 INVALID_REGISTRATION=119
TRANSACTION_ABORTABLE=120 INVALID_RECORD_STATE=121 SHARE_SESSION_NOT_FOUND=122
INVALID_SHARE_SESSION_EPOCH=123 FENCED_STATE_EPOCH=124 INVALID_VOTER_KEY=125 DUPLICATE_VOTER=126
VOTER_NOT_FOUND=127 INVALID_REGULAR_EXPRESSION=128 REBOOTSTRAP_REQUIRED=129
STREAMS_INVALID_TOPOLOGY=130 STREAMS_INVALID_TOPOLOGY_EPOCH=131 STREAMS_TOPOLOGY_FENCED=132
SHARE_SESSION_LIMIT_REACHED=133 GROUP_DELETION_FAILED=134
STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED=135 CONTROLLER_ID_NOT_REGISTERED=136
"""
