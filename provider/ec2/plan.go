package ec2

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"fmt"
	"regexp"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/proxyfleet/fleet/nocloud"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// maxUserData is EC2's limit before base64.
const maxUserData = 16 << 10

var (
	instanceName = regexp.MustCompile(`^[\w-]{1,50}$`) // leaves room for the turn in a token of 64
	instanceType = regexp.MustCompile(`^[a-z0-9-]+\.[a-z0-9-]+$`)
	imageID      = regexp.MustCompile(`^ami-[0-9a-f]+$`)
)

// Plan validates everything that needs no request.
func (p *machines) Plan(r provider.Request) (string, error) {
	if err := p.settings.validateRequest(r); err != nil {
		return "", err
	}
	return placeOf(r).id(), nil
}

func placeOf(r provider.Request) place { return place{r.Placement.Zone, r.Name} }

func (s settings) validateRequest(r provider.Request) error {
	if err := s.access.Missing("plan", r); err != nil {
		return err
	}
	var p backend.Problems
	at := r.Placement
	p.Want(s.hasZone(at.Zone), "placement.zone: want a zone of the provider's region, such as "+s.Region+"a")
	p.Want(len(s.Subnets) == 0 || s.Subnets[at.Zone] != "", "placement.zone: want one of the zones in the provider's subnets")
	p.Want(instanceType.MatchString(at.MachineType), "placement.machineType: want an instance type, such as t3.micro")
	p.Want(imageID.MatchString(at.Image), "placement.image: want the ID of an AMI, such as ami-0123456789abcdef0")
	p.Want(at.DiskSizeGb >= 0 && at.DiskSizeGb <= 65536, "placement.diskSizeGb: want at most 65536")
	p.Want(instanceName.MatchString(r.Name), "name: want at most 50 letters, digits, '-' and '_'")
	err := s.access.Validate(r)
	if err == nil && s.access.MayExceed(r, maxUserData/4) {
		_, err = s.userData(r)
	}
	p.Add(err)
	return p.Unsupported("plan")
}

// userData returns the proxy's set-up and the request's cloud-init as one compressed document, in base64.
func (s settings) userData(r provider.Request) (string, error) {
	setup, err := nocloud.VendorData(s.access.Proxy(r))
	if err != nil {
		return "", err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write([]byte(nocloud.Combine(setup, r.CloudInit).Reveal())) // writes to a buffer do not fail
	_ = w.Close()
	if packed.Len() > maxUserData {
		return "", fmt.Errorf("cloudInit: with the proxy's set-up it compresses to %d bytes, and EC2 takes %d", packed.Len(), maxUserData)
	}
	return base64.StdEncoding.EncodeToString(packed.Bytes()), nil
}

// launchInput returns the parameters of a launch, without the token. They are deterministic, because EC2 compares them when a token recurs.
func (s settings) launchInput(ctx context.Context, c *client, r provider.Request) (*sdk.RunInstancesInput, error) {
	userData, err := s.userData(r)
	if err != nil {
		return nil, backend.Errorf(provider.ErrPermanent, provider.UnsupportedField, "%w", err)
	}
	volumes, err := c.volumes(ctx, r.Placement)
	if err != nil {
		return nil, err
	}
	nic := types.InstanceNetworkInterfaceSpecification{
		DeviceIndex: aws.Int32(0), Groups: s.SecurityGroups, AssociatePublicIpAddress: new(s.Address == ipv4), DeleteOnTermination: new(true),
	}
	if subnet, ok := s.Subnets[r.Placement.Zone]; ok {
		nic.SubnetId = &subnet
	}
	in := &sdk.RunInstancesInput{
		MinCount: aws.Int32(1), MaxCount: aws.Int32(1), UserData: &userData,
		ImageId: &r.Placement.Image, InstanceType: types.InstanceType(r.Placement.MachineType),

		Placement:           &types.Placement{AvailabilityZone: &r.Placement.Zone},
		BlockDeviceMappings: volumes,
		NetworkInterfaces:   []types.InstanceNetworkInterfaceSpecification{nic},
		MetadataOptions:     &types.InstanceMetadataOptionsRequest{HttpTokens: types.HttpTokensStateRequired},

		InstanceInitiatedShutdownBehavior: types.ShutdownBehaviorTerminate,
	}
	tagged := []types.ResourceType{types.ResourceTypeInstance, types.ResourceTypeVolume, types.ResourceTypeNetworkInterface}
	if s.Provisioning == spot {
		tagged = append(tagged, types.ResourceTypeSpotInstancesRequest)
		in.InstanceMarketOptions = &types.InstanceMarketOptionsRequest{MarketType: types.MarketTypeSpot, SpotOptions: &types.SpotMarketOptions{
			SpotInstanceType:             types.SpotInstanceTypeOneTime, // a persistent request would replace a deleted instance
			InstanceInterruptionBehavior: types.InstanceInterruptionBehaviorTerminate,
		}}
	}
	for _, resource := range tagged {
		in.TagSpecifications = append(in.TagSpecifications, types.TagSpecification{ResourceType: resource, Tags: tags(r)})
	}
	return in, nil
}

func tags(r provider.Request) []types.Tag {
	return []types.Tag{
		{Key: new("Name"), Value: &r.Name}, {Key: new(nameTag), Value: &r.Name},
		{Key: new(fleetTag), Value: &r.Marks.Fleet}, {Key: new(uidTag), Value: &r.Marks.UID}, {Key: new(hashTag), Value: &r.Marks.Hash},
	}
}

// volumes returns mappings that delete each volume of the image with the instance, whatever the image says.
func (c *client) volumes(ctx context.Context, at provider.Placement) ([]types.BlockDeviceMapping, error) {
	found, err := c.describeImages(ctx, &sdk.DescribeImagesInput{ImageIds: []string{at.Image}})
	if err != nil {
		return nil, err
	}
	if len(found.Images) == 0 {
		return nil, backend.Errorf(provider.ErrPermanent, imageNotFound, "placement.image: the region has no image %s", at.Image)
	}
	var all []types.BlockDeviceMapping
	for _, device := range found.Images[0].BlockDeviceMappings {
		if device.Ebs == nil {
			continue
		}
		volume := &types.EbsBlockDevice{DeleteOnTermination: new(true), VolumeSize: device.Ebs.VolumeSize}
		if at.DiskSizeGb > 0 && aws.ToString(device.DeviceName) == aws.ToString(found.Images[0].RootDeviceName) {
			volume.VolumeSize = new(int32(at.DiskSizeGb))
		}
		all = append(all, types.BlockDeviceMapping{DeviceName: device.DeviceName, Ebs: volume})
	}
	return all, nil
}
