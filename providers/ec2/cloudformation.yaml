Description: The role and the interruption queue of one installation of BigFleet's EC2 provider. The stack's name is its providerName and the queue's name.

Parameters:
  Cluster:
    Type: String
    Description: The EKS cluster in which the provider runs.
  NodeRoles:
    Type: CommaDelimitedList
    Description: The ARNs of the roles in the launch templates' instance profiles.
  Namespace:
    Type: String
    Default: bigfleet-system
  Release:
    Type: String
    Default: ec2
    Description: The provider's Helm release, which names its ServiceAccount.

Resources:
  Role:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: pods.eks.amazonaws.com}
            Action: ["sts:AssumeRole", "sts:TagSession"]
      Policies:
        - PolicyName: provider
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Read
                Effect: Allow
                Action:
                  - ec2:DescribeImages
                  - ec2:DescribeInstances
                  - ec2:DescribeInstanceTypeOfferings
                  - ec2:DescribeInstanceTypes
                  - ec2:DescribeLaunchTemplateVersions
                  - ec2:DescribeSpotPriceHistory
                  - ec2:DescribeSubnets
                Resource: ["*"]
                Condition:
                  StringEquals: {"aws:RequestedRegion": {Ref: "AWS::Region"}}
              - Sid: LaunchOnlyOwnInstances
                Effect: Allow
                Action: ["ec2:RunInstances"]
                Resource:
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:instance/*
                Condition:
                  StringEquals: {"aws:RequestTag/bigfleet-provider": {Ref: "AWS::StackName"}}
              - Sid: UseWhatLaunchTemplatesName
                Effect: Allow
                Action: ["ec2:RunInstances"]
                Resource:
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}::image/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}::snapshot/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:capacity-reservation/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:key-pair/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:launch-template/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:network-interface/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:placement-group/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:security-group/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:spot-instances-request/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:subnet/*
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:volume/*
              # Otherwise the provider could tag any instance as its own, and then terminate it.
              - Sid: TagOnlyAtLaunch
                Effect: Allow
                Action: ["ec2:CreateTags"]
                Resource:
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:*:*/*
                Condition:
                  StringEquals: {"ec2:CreateAction": RunInstances}
              - Sid: PassNodeRoles
                Effect: Allow
                Action: ["iam:PassRole"]
                Resource: {Ref: NodeRoles}
                Condition:
                  StringEquals: {"iam:PassedToService": {Fn::Sub: "ec2.${AWS::URLSuffix}"}}
              - Sid: TerminateOnlyOwnInstances
                Effect: Allow
                Action: ["ec2:TerminateInstances"]
                Resource:
                  - Fn::Sub: arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:instance/*
                Condition:
                  StringEquals: {"aws:ResourceTag/bigfleet-provider": {Ref: "AWS::StackName"}}
              # Only for a template whose ImageId is resolve:ssm:/aws/service/eks/...
              - Sid: ResolveImages
                Effect: Allow
                Action: ["ssm:GetParameters"]
                Resource:
                  - Fn::Sub: arn:${AWS::Partition}:ssm:${AWS::Region}::parameter/aws/service/eks/*
              - Sid: ReadInterruptions
                Effect: Allow
                Action: ["sqs:DeleteMessage", "sqs:GetQueueUrl", "sqs:ReceiveMessage"]
                Resource:
                  - Fn::GetAtt: [Queue, Arn]

  PodIdentity:
    Type: AWS::EKS::PodIdentityAssociation
    Properties:
      ClusterName: {Ref: Cluster}
      Namespace: {Ref: Namespace}
      ServiceAccount: {Ref: Release}
      RoleArn: {Fn::GetAtt: [Role, Arn]}

  Queue:
    Type: AWS::SQS::Queue
    Properties:
      QueueName: {Ref: "AWS::StackName"}
      MessageRetentionPeriod: 300
      SqsManagedSseEnabled: true

  QueuePolicy:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [{Ref: Queue}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: events.amazonaws.com}
            Action: sqs:SendMessage
            Resource: {Fn::GetAtt: [Queue, Arn]}
            Condition:
              ArnEquals: {"aws:SourceArn": {Fn::GetAtt: [Rule, Arn]}}

  Rule:
    Type: AWS::Events::Rule
    Properties:
      EventPattern:
        source: [aws.ec2]
        detail-type: [EC2 Spot Instance Interruption Warning, EC2 Instance State-change Notification]
      Targets:
        - {Id: queue, Arn: {Fn::GetAtt: [Queue, Arn]}}
